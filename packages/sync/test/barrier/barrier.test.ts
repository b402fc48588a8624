import { zookeeperTest } from "@quorate/testing/vitest";
import { beforeEach, describe, expect } from "vitest";
import { statesOf } from "../../../../test/faults/support/recorders.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { Barrier } from "../../src/barrier.ts";

/** A leaked watch fails the test. */
const test = zookeeperTest({ listen: false });

let path = "";
let tests = 0;

beforeEach(() => {
  path = `/gate-${++tests}`;
});

describe("Barrier", () => {
  test("set() creates a persistent znode with container parents, and remove() deletes it", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const barrier = new Barrier(client, `/deep${path}/gate`);
    expect(await barrier.isSet()).toBe(false);
    await barrier.set();
    await barrier.set();
    expect(await barrier.isSet()).toBe(true);
    expect((await client.exists(`/deep${path}/gate`))?.ephemeralOwner).toBe(0n);
    await barrier.remove();
    await barrier.remove();
    expect(await barrier.isSet()).toBe(false);
    expect(await client.children(`/deep${path}`)).toEqual([]);
    zookeeper.server?.reapContainers();
    zookeeper.server?.reapContainers();
    expect(await client.exists("/deep")).toBeUndefined();
  });

  test("overlapping set() and remove() calls of one client apply in call order", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const [one, other] = [new Barrier(client, path), new Barrier(client, path)];
    await one.set();
    await Promise.all([one.remove(), other.set()]);
    expect(await client.exists(path)).toBeDefined();
    zookeeper.server?.failNext({ when: "after", op: "delete" });
    await Promise.all([one.remove(), other.set(), one.remove(), other.set()]);
    expect(await client.exists(path)).toBeDefined();
  });

  test("set() still waits for an earlier remove() if a call between them is aborted", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const barrier = new Barrier(client, path);
    await barrier.set();
    const stop = new AbortController();
    const calls = [barrier.remove(), failureOf(barrier.remove({ signal: stop.signal })), barrier.set()];
    stop.abort();
    expect(await Promise.all(calls)).toMatchObject([undefined, { code: "ABORTED" }, undefined]);
    expect(await client.exists(path)).toBeDefined();
  });

  test("wait() blocks until remove(), and resolves immediately afterwards", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const barrier = new Barrier(client, path);
    await barrier.wait();
    await new Barrier(other, path).set();
    let passed = 0;
    const waiting = [client, other, other].map((who) => new Barrier(who, path).wait().then(() => ++passed));
    await eventually(() => zookeeper.server?.leaks().watches.length === 2);
    expect(passed).toBe(0);
    await barrier.remove();
    await Promise.all(waiting);
    await barrier.wait();
  });

  test("wait() ignores data changes, children and reconnects", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const states = statesOf(client);
    const barrier = new Barrier(client, path);
    await barrier.set();
    let passed = false;
    const waiting = barrier.wait().then(() => {
      passed = true;
    });
    await eventually(() => zookeeper.server?.leaks().watches.length === 1);
    for (let change = 0; change < 5; change++) {
      await other.set(path, `${change}`);
      await other.create(`${path}/${change}`);
      zookeeper.server?.dropConnections({ sessionId: client.session.id });
      // Count the recorded states, because the client may reconnect between two polls.
      await eventually(() => states.filter((state) => state === "suspended").length === change + 1);
      await client.whenConnected();
      await other.delete(`${path}/${change}`);
    }
    expect(passed).toBe(false);
    await new Barrier(other, path).remove();
    await waiting;
  });

  test("calls reject promptly on timeout or abort, even if the server is frozen", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const barrier = new Barrier(client, path);
    await barrier.set();
    expect(await failureOf(barrier.wait({ timeoutMs: 10 }))).toMatchObject({
      code: "TIMEOUT",
      path: path,
      op: "wait",
    });
    const controller = new AbortController();
    const waiting = barrier.wait({ signal: controller.signal });
    controller.abort(new Error("enough"));
    expect(await failureOf(waiting)).toMatchObject({ code: "ABORTED", cause: new Error("enough") });
    await eventually(() => zookeeper.server?.leaks().watches.length === 0);
    zookeeper.server?.freeze();
    const callOptions = { timeoutMs: 5 };
    for (const call of [
      barrier.wait(callOptions),
      barrier.set(callOptions),
      barrier.remove(callOptions),
      barrier.isSet(callOptions),
    ]) {
      expect(await failureOf(call)).toMatchObject({ code: "TIMEOUT" });
    }
    zookeeper.server?.thaw();
  });

  test("set() that times out while disconnected is not sent after the reconnect", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    zookeeper.server?.freeze();
    zookeeper.server?.dropConnections();
    await eventually(() => client.state === "suspended");
    expect(await failureOf(new Barrier(client, path).set({ timeoutMs: 5 }))).toMatchObject({ code: "TIMEOUT" });
    zookeeper.server?.thaw();
    await client.whenConnected();
    expect(await client.exists(path)).toBeUndefined();
  });

  test("wait() rejects with CLOSED when the client is closed", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const barrier = new Barrier(client, path);
    await barrier.set();
    const waiting = barrier.wait();
    const failure = failureOf(waiting);
    await eventually(() => zookeeper.server?.leaks().watches.length === 1);
    await client.close();
    expect(await failure).toMatchObject({ code: "CLOSED" });
  });

  test.for(["before", "after"] as const)(
    "set() and remove() succeed if the connection drops %s the write is applied",
    async (when, { zookeeper }) => {
      await using client = await zookeeper.connect();
      const barrier = new Barrier(client, path);
      const created = zookeeper.server?.failNext({ when, op: "create2" });
      await barrier.set();
      expect([created?.state, await barrier.isSet()]).toEqual(["dropped", true]);
      const deleted = zookeeper.server?.failNext({ when, op: "delete" });
      await barrier.remove();
      expect([deleted?.state, await barrier.isSet()]).toEqual(["dropped", false]);
    },
  );

  test("wait() continues in the next session after an expiry", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const barrier = new Barrier(other, path);
    await barrier.set();
    const waiting = new Barrier(client, path).wait();
    await eventually(() => zookeeper.server?.leaks().watches.length === 1);
    const { id } = client.session;
    zookeeper.server?.expireSession(id);
    await eventually(() => zookeeper.server?.leaks().watches.some(({ sessionId }) => sessionId === client.session.id));
    expect(client.session.id).not.toBe(id);
    await barrier.remove();
    await waiting;
  });

  test("the constructor rejects invalid arguments", () => {
    expect(() => new Barrier({} as never, "gate")).toThrow(expect.objectContaining({ code: "INVALID_ARGUMENT" }));
  });
});
