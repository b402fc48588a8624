import { connect, type Transport, wireDriver } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { simulate } from "@quorate/testing/simulation";
import { expect, it } from "vitest";
import { defaultTransport } from "../../packages/core/src/transport/default-transport.ts";

const tickTimeMs = 500;

it.for([
  { event: "nothing", minMs: 7_900, maxMs: 8_000 + tickTimeMs },
  { event: "a handshake without a response", minMs: 12_000, maxMs: 2 * 8_000 - 2_000 + tickTimeMs },
  { event: "a restart", minMs: 12_000, maxMs: 14_000 },
])(
  "acquire() waits $minMs to $maxMs ms for a disconnected holder if $event renews its session of 8 s",
  ({ event, minMs, maxMs }) =>
    simulate({ seed: 1 }, async (world) => {
      const ensemble = world.ensemble({ members: 1, tickTimeMs });
      const network = defaultTransport();
      const link = { sends: true, receives: true };
      const transport: Transport = {
        resolve: (host) => network.resolve(host),
        connect: (target, events) => {
          const stream = network.connect(target, {
            open: () => events.open(),
            close: (cause) => events.close(cause),
            data: (chunk) => link.receives && events.data(chunk),
          });
          return {
            queuedBytes: 0,
            write: (bytes) => link.sends && stream.write(bytes),
            destroy: () => stream.destroy(),
          };
        },
      };
      const holder = await connect(ensemble.connectString, {
        driver: wireDriver({ transport }),
        sessionTimeoutMs: 8_000,
      });
      const successor = await connect(ensemble.connectString);
      const lease = await new Mutex(holder, "/lock").acquire();

      const start = performance.now();
      link.sends = link.receives = false;
      await world.run("4s");
      if (event === "a restart") ensemble.restart(1);
      link.sends = event === "a handshake without a response";
      await world.run("2100ms");
      expect(lease.signal.aborted).toBe(true);

      await new Mutex(successor, "/lock").acquire();
      expect(performance.now() - start).toBeGreaterThan(minMs);
      expect(performance.now() - start).toBeLessThan(maxMs);
    }),
);
