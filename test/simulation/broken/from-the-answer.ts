import { type Driver, wireDriver } from "@quorate/core";
import { defaultTransport } from "../../../packages/core/src/transport/default-transport.ts";

/** A driver by which a session lives from the moment of the last answer, and not from that of its request: what took long lasts too long. */
export function fromTheAnswer(): Driver {
  const transport = defaultTransport();
  let answeredAt: number | undefined;
  const driver = wireDriver({
    transport: {
      resolve: (host) => transport.resolve(host),
      connect: (target, events) =>
        transport.connect(target, {
          open: () => events.open(),
          close: (cause) => events.close(cause),
          data: (chunk) => {
            answeredAt = performance.now();
            events.data(chunk);
          },
        }),
    },
  });
  return {
    name: driver.name,
    capabilities: driver.capabilities,
    open: (options, events) =>
      new Proxy(driver.open(options, events), {
        get: (session, name) => {
          if (name === "acknowledgedAt") return session.acknowledgedAt && answeredAt;
          if (name === "silentFrom") return undefined;
          const member: unknown = Reflect.get(session, name, session);
          return typeof member === "function" ? (member.bind(session) as unknown) : member;
        },
      }),
  };
}
