import { type Transport, wireDriver } from "@quorate/core";
import { ErrorCode } from "@quorate/core/internal";
import { vi } from "vitest";
import { testLogger } from "../../../../test/support/logger.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";

export const poison = '"poison"';

/** A client that receives a permanent error in place of each response that contains `poison`. */
export async function openFailingClient() {
  const { server, open } = await zookeeperForTest();
  const transport: Transport = {
    resolve: (host) => server.transport.resolve(host),
    connect: (target, events) =>
      server.transport.connect(target, {
        ...events,
        data(chunk) {
          for (let rest = Buffer.from(chunk); rest.length > 0; ) {
            const frame = rest.subarray(0, 4 + rest.readInt32BE(0));
            rest = rest.subarray(frame.length);
            // The error code follows the length, the xid and the zxid.
            if (frame.includes(poison)) frame.writeInt32BE(ErrorCode.BAD_ARGUMENTS, 16);
            events.data(frame);
          }
        },
      }),
  };
  const logger = testLogger({ error: vi.fn() });
  return { client: await open({ driver: wireDriver({ transport }), logger }), logger };
}
