import { type Client, connect } from "@quorate/core";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { Barrier, DoubleBarrier, Queue } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { expect, it } from "vitest";
import { runs } from "./support/runs.ts";

/** Each call waits, at the latest when a second client makes it. */
const calls = {
  "Mutex.acquire()": (client) => new Mutex(client, "/a").acquire(),
  "Mutex.acquire() with handOffs": (client) => new Mutex(client, "/a", { handOffs: 4 }).acquire(),
  "MultiLock.acquire()": (client) => new MultiLock(client, ["/a", "/b"]).acquire(),
  "ReadWriteLock.write.acquire()": (client) => new ReadWriteLock(client, "/a").write.acquire(),
  "Semaphore.acquire()": (client) => new Semaphore(client, "/a", { limit: 1 }).acquire(),
  "Barrier.wait()": (client) => new Barrier(client, "/barrier").wait(),
  "DoubleBarrier.enter()": (client) => new DoubleBarrier(client, "/a", { members: 3 }).enter(),
  "Queue.take()": (client) => new Queue(client, "/a").take(),
} satisfies Record<string, (client: Client) => Promise<unknown>>;

it.for(Object.entries(calls))(
  "%s rejects with CLOSED if the client is closed in the tick in which its session expires",
  ([, call]) =>
    simulate(runs(1), async (world) => {
      const ensemble = world.ensemble({ members: 1 });
      const [first, client] = [await connect(ensemble.connectString), await connect(ensemble.connectString)];
      await first.create("/barrier");
      void call(first).catch(() => {});
      await world.run("1s");
      const failure = call(client).catch((error: unknown) => error);
      await world.run("1s");
      client.session.signal.addEventListener("abort", () => void client.close());
      ensemble.kill(1);
      expect(await failure).toMatchObject({ code: "CLOSED" });
    }),
);
