import type { Client } from "@quorate/core";
import { zookeeperTest } from "@quorate/testing/vitest";
import { beforeEach, describe, expect } from "vitest";
import { eventually } from "../../../test/support/eventually.ts";
import { failureOf } from "../../../test/support/failures.ts";
import { AtomicCounter, CounterDataError, type CounterLayout, CounterOverflowError } from "../src/index.ts";

/** A leaked watch fails the test. */
const test = zookeeperTest({ listen: false });

const most = 2n ** 63n - 1n;
const least = -(2n ** 63n);

let path = "";
let tests = 0;

beforeEach(() => {
  path = `/count-${++tests}`;
});

async function bytesAt(client: Client): Promise<Buffer> {
  return Buffer.from((await client.get(path)).data ?? []);
}

describe("AtomicCounter", () => {
  test("returns the values before and after each change, and stores 8 big-endian bytes", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const counter = new AtomicCounter(client, path);
    expect(await counter.increment()).toMatchObject({ before: 0n, after: 1n, version: 0 });
    expect(await counter.add(511)).toMatchObject({ before: 1n, after: 512n, version: 1 });
    expect(await bytesAt(client)).toEqual(Buffer.from([0, 0, 0, 0, 0, 0, 2, 0]));
    expect(await counter.decrement()).toMatchObject({ before: 512n, after: 511n });
    expect(await counter.subtract(512n)).toMatchObject({ before: 511n, after: -1n });
    expect(await bytesAt(client)).toEqual(Buffer.alloc(8, 0xff));
    const { mzxid, version } = await counter.set(7);
    expect((await client.get(path)).stat).toMatchObject({ mzxid, version });
    expect(await counter.get()).toBe(7n);
  });

  test("starts at initial, and creates the znode only with the first change", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const counter = new AtomicCounter(client, `${path}/deep/count`, { initial: 40 });
    expect(await counter.get()).toBe(40n);
    expect(await counter.add(0)).toMatchObject({ before: 40n, after: 40n, version: -1, mzxid: 0n });
    expect(await client.exists(path)).toBeUndefined();
    expect(await counter.add(2)).toMatchObject({ before: 40n, after: 42n });
    await client.set(`${path}/deep/count`, "");
    expect(await counter.get()).toBe(40n);
  });

  test("set() creates the znode even if the value equals initial", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    expect(await new AtomicCounter(client, path).set(0n)).toMatchObject({ before: 0n, after: 0n, version: 0 });
    expect(await bytesAt(client)).toEqual(Buffer.alloc(8));
  });

  test("compareAndSet() replaces the value only if it equals the expected one", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const counter = new AtomicCounter(client, path);
    expect(await counter.compareAndSet(0, 5)).toMatchObject({ swapped: true, before: 0n, after: 5n });
    expect(await counter.compareAndSet(0, 9)).toMatchObject({ swapped: false, before: 5n, after: 5n });
    // The value that this client last saw must not decide the result.
    await new AtomicCounter(other, path).set(6);
    expect(await counter.compareAndSet(5, 9)).toMatchObject({ swapped: false, before: 6n, after: 6n });
    expect(await counter.compareAndSet(6, 6)).toMatchObject({ swapped: true, before: 6n, after: 6n });
    expect(await new AtomicCounter(other, path).get()).toBe(6n);
  });

  test("rejects a change that would overflow, and applies the rest of its batch", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const counter = new AtomicCounter(client, path);
    await counter.set(most);
    const [over, down, up] = await Promise.allSettled([counter.increment(), counter.add(-2), counter.increment()]);
    expect(over).toMatchObject({ status: "rejected", reason: { code: "COUNTER_OVERFLOW" } });
    expect(down).toMatchObject({ value: { before: most, after: most - 2n } });
    expect(up).toMatchObject({ value: { before: most - 2n, after: most - 1n } });
    await counter.set(least);
    expect(await failureOf(counter.decrement())).toBeInstanceOf(CounterOverflowError);
    expect(await counter.get()).toBe(least);
  });

  test("rejects with COUNTER_DATA and does not overwrite data that is not a number", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await client.create(path, "12");
    const counter = new AtomicCounter(client, path);
    for (const call of [() => counter.get(), () => counter.increment(), () => counter.compareAndSet(12, 13)]) {
      const error = await failureOf(call);
      expect(error).toBeInstanceOf(CounterDataError);
      expect(error).toMatchObject({ code: "COUNTER_DATA", path, retryable: false });
      expect(error.message).not.toContain("12");
    }
    expect(String(await bytesAt(client))).toBe("12");
    await client.set(path, Buffer.alloc(8));
    expect(await counter.increment()).toMatchObject({ after: 1n });
  });

  test.for([
    ["int64", Buffer.from([0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xfe]), most],
    ["int32", Buffer.from([0xff, 0xff, 0xff, 0xfe]), 2n ** 31n - 1n],
    ["text", Buffer.from("-2"), most],
  ] as [CounterLayout, Buffer, bigint][])(
    "stores negative numbers and detects overflow in the %s layout",
    async ([layout, minusTwo, largest], { zookeeper }) => {
      await using client = await zookeeper.connect();
      const counter = new AtomicCounter(client, path, { layout });
      await counter.add(-2);
      expect(await bytesAt(client)).toEqual(minusTwo);
      expect(await counter.get()).toBe(-2n);
      await counter.set(largest);
      expect(await counter.get()).toBe(largest);
      expect(await failureOf(counter.increment())).toBeInstanceOf(CounterOverflowError);
      expect(await failureOf(counter.set(largest + 1n))).toMatchObject({ code: "INVALID_ARGUMENT" });
    },
  );

  test.for(["5.0", "one", "", " 1", "9223372036854775808", "1".repeat(30)])(
    "get() in the text layout rejects %j unless it is empty",
    async (text, { zookeeper }) => {
      await using client = await zookeeper.connect();
      await client.create(path, text);
      const reading = new AtomicCounter(client, path, { layout: "text" }).get();
      if (text === "") expect(await reading).toBe(0n);
      else expect(await failureOf(reading)).toBeInstanceOf(CounterDataError);
    },
  );

  test("rejects invalid arguments before sending a request", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const invalid = { code: "INVALID_ARGUMENT" };
    expect(await failureOf(() => new AtomicCounter(client, "count"))).toMatchObject(invalid);
    for (const options of [{ layout: "int16" as CounterLayout }, { initial: 0.5 }, { initial: most + 1n }]) {
      expect(await failureOf(() => new AtomicCounter(client, path, options))).toMatchObject(invalid);
    }
    const counter = new AtomicCounter(client, path);
    for (const amount of [0.5, 2 ** 53, Number.NaN, most + 1n, "1" as unknown as number]) {
      expect(await failureOf(counter.add(amount))).toMatchObject(invalid);
    }
    expect(await failureOf(counter.increment({ timeoutMs: -1 }))).toMatchObject(invalid);
    expect(await client.exists(path)).toBeUndefined();
  });
});

describe("AtomicCounter round trips", () => {
  test("concurrent increment() calls share one write", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const counter = new AtomicCounter(client, path);
    const changes = await Promise.all(Array.from({ length: 100 }, () => counter.increment()));
    expect(changes.map(({ after }) => after)).toEqual(Array.from({ length: 100 }, (_, index) => BigInt(index + 1)));
    expect(new Set(changes.map(({ version }) => version))).toEqual(new Set([0]));
  });

  test("consecutive increment() calls need no read if no other client writes", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const counter = new AtomicCounter(client, path);
    await counter.increment();
    const read = zookeeper.server?.failNext({ when: "before", op: "getData" });
    for (let round = 0; round < 5; round++) await counter.increment();
    expect(read?.state).toBe("armed");
    read?.cancel();
  });
});

describe("AtomicCounter under contention", () => {
  test("increment() from five clients neither loses nor duplicates a change", async ({ zookeeper }) => {
    const clients = await Promise.all(Array.from({ length: 5 }, () => zookeeper.connect()));
    const results = await Promise.all(
      clients.map(async (client) => {
        const counter = new AtomicCounter(client, path);
        const afters: bigint[] = [];
        for (let round = 0; round < 20; round++) afters.push((await counter.increment()).after);
        return afters;
      }),
    );
    const afters = results.flat().sort((a, b) => Number(a - b));
    expect(afters).toEqual(Array.from({ length: 100 }, (_, index) => BigInt(index + 1)));
    await Promise.all(clients.map((one) => one.close()));
  });
});

describe("AtomicCounter after a version conflict", () => {
  test("a retried change is applied before later ones", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const [mine, theirs] = [new AtomicCounter(client, path), new AtomicCounter(other, path)];
    await mine.increment();
    await theirs.increment();
    const first = mine.set(100);
    // The first write is now in flight with an outdated version.
    await Promise.resolve();
    await Promise.resolve();
    const then = mine.add(1);
    expect(await Promise.all([first, then])).toMatchObject([
      { before: 2n, after: 100n },
      { before: 100n, after: 101n },
    ]);
  });

  test("compareAndSet() and get() use the stored value, not the last one that they saw", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const [mine, theirs] = [new AtomicCounter(client, path), new AtomicCounter(other, path)];
    await mine.set(1);
    await theirs.set(5);
    expect(await mine.compareAndSet(1, 1)).toMatchObject({ swapped: false, before: 5n, after: 5n });
    await theirs.set(7);
    expect(await mine.compareAndSet(7, 8)).toMatchObject({ swapped: true, before: 7n, after: 8n });
    expect(await theirs.get()).toBe(8n);
    await theirs.set(9);
    expect(await mine.get()).toBe(9n);
  });

  test("increment() reads the number of a recreated znode that has the same version", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const counter = new AtomicCounter(client, path);
    await counter.increment();
    await client.delete(path);
    await client.create(path, Buffer.from("0000000000000064", "hex"));
    expect(await counter.increment()).toMatchObject({ before: 100n, after: 101n });
  });
});

describe("AtomicCounter after a lost response", () => {
  /** The request type of each of the first three increments, and the resulting value. */
  const firstChanges = [
    ["create2", 1n],
    ["setData", 2n],
    ["setData", 3n],
  ] as const;

  test("increment() retries a write that was not applied", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const counter = new AtomicCounter(client, path);
    for (const [op, after] of firstChanges) {
      const lost = zookeeper.server?.failNext({ when: "before", op });
      expect(await counter.increment()).toMatchObject({ before: after - 1n, after });
      expect(lost?.state).toBe("dropped");
    }
    expect(await counter.get()).toBe(3n);
  });

  test("increment() rejects with an unknown outcome and does not retry a write that was applied", async ({
    zookeeper,
  }) => {
    await using client = await zookeeper.connect();
    const counter = new AtomicCounter(client, path);
    for (const [op, after] of firstChanges) {
      const lost = zookeeper.server?.failNext({ when: "after", op });
      const error = await failureOf(counter.increment());
      expect(error).toMatchObject({ code: "CONNECTION_LOSS", outcome: "unknown" });
      expect([lost?.state, await counter.get()]).toEqual(["dropped", after]);
    }
  });

  test("increment() retries a read", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const lost = zookeeper.server?.failNext({ when: "after", op: "getData" });
    expect(await new AtomicCounter(client, path).increment()).toMatchObject({ after: 1n });
    expect(lost?.state).toBe("dropped");
  });

  test.for(["before", "after"] as const)(
    "competing add() calls either apply or report an unknown outcome if the connection drops %s a write",
    async (when, { zookeeper }) => {
      await using client = await zookeeper.connect();
      await using other = await zookeeper.connect();
      const mine = new AtomicCounter(client, path);
      const theirs = new AtomicCounter(other, path);
      await theirs.set(0);
      let sure = 0;
      let unknown = 0;
      for (let round = 0; round < 4; round++) {
        const lost = zookeeper.server?.failNext({ when, op: "setData" });
        for (const one of await Promise.allSettled([mine.add(1), theirs.add(1_000)])) {
          if (one.status === "fulfilled") sure += Number(one.value.after - one.value.before);
          else {
            expect(one.reason).toMatchObject({ outcome: "unknown" });
            unknown++;
          }
        }
        expect(lost?.state).toBe("dropped");
      }
      const total = Number(await mine.get());
      expect(total).toBeGreaterThanOrEqual(sure);
      expect(total).toBeLessThanOrEqual(sure + unknown * 1_000);
      expect(unknown).toBeLessThanOrEqual(8);
    },
  );
});

describe("AtomicCounter with signal and timeoutMs", () => {
  test("a change that is aborted before it is sent is not applied", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const counter = new AtomicCounter(client, path);
    const controller = new AbortController();
    const gone = counter.add(100, { signal: controller.signal });
    const stays = counter.add(1);
    controller.abort();
    expect(await failureOf(gone)).toMatchObject({ code: "ABORTED", outcome: "not-applied" });
    expect(await stays).toMatchObject({ before: 0n, after: 1n });
    expect(await failureOf(counter.add(100, { signal: controller.signal }))).toMatchObject({ code: "ABORTED" });
    expect(await counter.increment()).toMatchObject({ after: 2n });
  });

  test("increment() times out if the server does not respond", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const counter = new AtomicCounter(client, path);
    await counter.increment();
    const { server } = zookeeper;
    if (server === undefined) return;
    server.freeze();
    try {
      const error = await failureOf(counter.increment({ timeoutMs: 50 }));
      expect(error).toMatchObject({ code: "TIMEOUT", outcome: "unknown" });
      expect(await failureOf(counter.increment({ timeoutMs: 50 }))).toMatchObject({
        code: "TIMEOUT",
        outcome: "not-applied",
      });
    } finally {
      server.thaw();
    }
    expect(await counter.increment()).toMatchObject({ before: 2n, after: 3n });
  });

  test("increment() with its own timeoutMs keeps waiting for a server after other calls have failed", async ({
    zookeeper,
  }) => {
    await using client = await zookeeper.connect({ operationTimeoutMs: 100 });
    const counter = new AtomicCounter(client, path);
    await counter.increment();
    const { server } = zookeeper;
    if (server === undefined) return;
    const away = async (): Promise<void> => {
      server.freeze();
      server.dropConnections();
      await eventually(() => client.state !== "connected");
    };
    await away();
    const [patient, other] = [counter.increment({ timeoutMs: 60_000 }), failureOf(counter.increment())];
    expect(await other).toMatchObject({ code: "CONNECTION_LOSS", outcome: "not-applied" });
    server.thaw();
    expect(await patient).toMatchObject({ before: 1n, after: 2n });

    // If the write is lost, the counter keeps checking its outcome while any caller is waiting.
    await eventually(() => client.state === "connected");
    const lost = server.failNext({ when: "before", op: "setData" });
    void lost.settled.then(() => server.freeze());
    const [results, awaited] = [failureOf(counter.increment()), counter.increment({ timeoutMs: 60_000 })];
    expect(await results).toMatchObject({ code: "CONNECTION_LOSS", outcome: "unknown" });
    server.thaw();
    // Both changes shared one write, but the change of the failed call is not sent again.
    expect(await awaited).toMatchObject({ before: 2n, after: 3n });
    expect(await counter.increment()).toMatchObject({ before: 3n, after: 4n });
  });

  test("increment() and get() reject with CLOSED after the client is closed", async ({ zookeeper }) => {
    const client = await zookeeper.connect();
    const counter = new AtomicCounter(client, path);
    await counter.increment();
    await client.close();
    expect(await failureOf(counter.increment())).toMatchObject({ code: "CLOSED" });
    expect(await failureOf(counter.get())).toMatchObject({ code: "CLOSED" });
  });
});
