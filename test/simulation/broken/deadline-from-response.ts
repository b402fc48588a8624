import { type Driver, wireDriver } from "@quorate/core";
import { defaultTransport } from "../../../packages/core/src/transport/default-transport.ts";

/**
 * A broken driver that counts the session deadline from the last response instead of its request, so a slow response
 * extends a lease too far.
 */
export function deadlineFromResponse(): Driver {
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
