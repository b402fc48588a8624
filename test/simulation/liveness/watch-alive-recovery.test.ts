import { connect, type Transport, wireDriver } from "@quorate/core";
import { watchAlive } from "@quorate/liveness";
import { simulate } from "@quorate/testing/simulation";
import { expect, it } from "vitest";
import { distantTransport } from "../support/distant-transport.ts";

/** Delivers the responses of 10 ms in one chunk, as a socket does to a busy process. */
function inBursts(transport: Transport): Transport {
  return {
    resolve: (host) => transport.resolve(host),
    connect: (target, events) => {
      const chunks: Uint8Array[] = [];
      const data = (chunk: Uint8Array): void => {
        if (chunks.push(chunk) === 1) setTimeout(() => events.data(Buffer.concat(chunks.splice(0))), 10);
      };
      return transport.connect(target, { open: () => events.open(), close: (cause) => events.close(cause), data });
    },
  };
}

it("watchAlive() does not yield alive after a reconnect for processes that died during the disconnect", () =>
  simulate({ seed: 1 }, async (world) => {
    const ensemble = world.ensemble({ members: 1 });
    const client = await connect(ensemble.connectString, {
      driver: wireDriver({ transport: inBursts(distantTransport(100)) }),
    });
    const paths = Array.from({ length: 50 }, (_, index) => `/workers/${index}`);
    await client.create("/workers");
    await Promise.all(paths.map((path) => client.create(path)));
    const statuses: string[] = [];
    const watch = async (): Promise<void> => {
      for await (const { status } of watchAlive(client, "/workers", { mode: "children", graceMs: 1_000 }))
        statuses.push(status);
    };
    void watch();
    await world.run("1s");
    // After a restart, the cache reads this child last, but the watcher yields it first.
    const first = `/workers/${(await client.children("/workers"))[0]}`;
    await client.delete(first);
    await world.run("300ms");
    await client.create(first);
    await world.run("1s");

    statuses.length = 0;
    ensemble.restart(1);
    for (const path of paths) ensemble.delete(path);
    await world.run("10s");
    expect(statuses).not.toContain("alive");
    expect(statuses.filter((status) => status === "dead")).toHaveLength(paths.length);
  }));
