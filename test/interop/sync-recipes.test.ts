import { AtomicCounter, Barrier, type CounterLayout, DoubleBarrier, SharedValue } from "@quorate/sync";
import { expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { collectValues } from "../support/recipes/collect-values.ts";
import { ownPath } from "../support/servers/own-path.ts";
import { startCurator } from "./support/java.ts";
import { startKazoo } from "./support/kazoo.ts";
import { usePair } from "./support/pair.ts";
import { describePeer } from "./support/servers.ts";

const longWaitMs = 15_000;
const longWaitSeconds = 15;

const ten = Array.from({ length: 10 }, (_, index) => index);

describePeer("Apache Curator", (server) => {
  const curator = usePair(server, startCurator);

  test("AtomicCounter and DistributedAtomicLong share a counter without losing an addition", async () => {
    const path = `${await ownPath(server.client)}/long`;
    const counter = new AtomicCounter(server.client, path);
    const theirs = ten.map(() => curator.a.call("long.add", path, 3));
    const ours = ten.map(async () => (await counter.add(-5)).after);
    await Promise.all([...theirs, ...ours]);
    expect(await counter.get()).toBe(-20n);
    expect((await server.view.bytes(path)).readBigInt64BE()).toBe(-20n);
    expect(await curator.b.call("long.add", path, 1)).toEqual(["-20", "-19"]);
  });

  test("AtomicCounter with the int32 layout shares a counter with SharedCount", async () => {
    const { a } = curator;
    const path = `${await ownPath(server.client)}/count`;
    const counter = new AtomicCounter(server.client, path, { layout: "int32" });
    expect(await a.call("count.start", path, 7)).toBe(7);
    expect(await counter.increment()).toMatchObject({ before: 7n, after: 8n });
    await eventually(async () => (await a.call("count.get", path)) === 8);
    expect(await a.call("count.trySet", path, -8)).toBe(true);
    expect(await counter.get()).toBe(-8n);
    await a.call("count.close", path);
  });

  test("SharedValue sees Curator's writes, and compareAndSet() does not overwrite an unseen one", async () => {
    const { a } = curator;
    const path = `${await ownPath(server.client)}/value`;
    const value = new SharedValue<string>(server.client, path, { codec: "text" });
    const { told, end } = collectValues(value);
    expect(await a.call("value.start", path, "theirs")).toBe("theirs");
    await eventually(() => told.at(-1) === "theirs");
    const seen = await value.get();
    expect(await value.edit((text) => `${text}, ours`)).toMatchObject({
      after: { value: "theirs, ours", version: 1 },
    });
    await eventually(async () => (await a.call("value.get", path)) === "theirs, ours");
    expect(await a.call("value.trySet", path, "theirs again")).toBe(true);
    expect(await value.compareAndSet(seen, "late")).toMatchObject({ swapped: false });
    expect((await value.get()).value).toBe("theirs again");
    await value.set("ours by force");
    await a.call("value.set", path, "theirs by force");
    await eventually(() => told.at(-1) === "theirs by force");
    expect(String(await server.view.bytes(path))).toBe("theirs by force");
    await a.call("value.close", path);
    await end();
  });

  test("Barrier and DistributedBarrier release each other's waiters", async () => {
    const { a } = curator;
    const path = `${await ownPath(server.client)}/barrier`;
    const barrier = new Barrier(server.client, path);
    await barrier.set();
    const theirs = a.call("barrier.wait", path, longWaitMs);
    await barrier.remove();
    expect(await theirs).toBe(true);
    await a.call("barrier.set", path);
    expect(await barrier.isSet()).toBe(true);
    const ours = barrier.wait({ timeoutMs: longWaitMs });
    await a.call("barrier.remove", path);
    await ours;
  });

  test.each(["ours", "Curator's"])("DoubleBarrier shares a round with Curator (first to enter: %s)", async (first) => {
    const { a } = curator;
    const path = `${await ownPath(server.client)}/gate`;
    const gate = new DoubleBarrier(server.client, path, { members: 2, id: "ours" });
    const enter = {
      ours: () => gate.enter({ timeoutMs: longWaitMs }),
      "Curator's": () => a.call("gate.enter", path, 2, longWaitMs),
    };
    const early = enter[first as keyof typeof enter]();
    await eventually(async () => (await server.view.children(path)).length === 1);
    const late = enter[first === "ours" ? "Curator's" : "ours"]();
    await Promise.all([early, late]);

    const leaving = a.call("gate.leave", path, longWaitMs);
    const round = await gate.leave({ timeoutMs: longWaitMs });
    expect(await leaving).toBe(true);
    expect(round).toMatchObject({ members: 2, lost: [], unknown: [expect.any(String)] });
    expect(await server.view.children(path)).toEqual([]);
  });
});

describePeer("kazoo", (server) => {
  const kazoo = usePair(server, startKazoo);

  test.each([
    ["text", "kazoo"],
    ["int32", "curator"],
  ] satisfies [CounterLayout, string][])(
    "AtomicCounter with the %s layout shares a counter with kazoo's Counter",
    async (layout, theirLayout) => {
      const path = `${await ownPath(server.client)}/counter`;
      const counter = new AtomicCounter(server.client, path, { layout });
      await counter.set(100);
      await kazoo.a.call("sync", path);
      const theirs = ten.map(() => kazoo.a.call("counter.add", path, 3, theirLayout));
      const ours = ten.map(() => counter.add(-5));
      await Promise.all([...theirs, ...ours]);
      expect(await counter.get()).toBe(80n);
      expect(await kazoo.a.call("counter.add", path, 1, theirLayout)).toEqual([80, 81]);
    },
  );

  test("Barrier and kazoo's Barrier release each other's waiters", async () => {
    const { a } = kazoo;
    const path = `${await ownPath(server.client)}/barrier`;
    const barrier = new Barrier(server.client, path);
    await barrier.set();
    await a.call("sync", path);
    const theirs = a.call("barrier.wait", path, longWaitSeconds);
    await barrier.remove();
    expect(await theirs).toBe(true);
    await a.call("barrier.create", path);
    const ours = barrier.wait({ timeoutMs: longWaitMs });
    expect(await a.call("barrier.remove", path)).toBe(true);
    await ours;
  });

  test("DoubleBarrier shares a round with kazoo", async () => {
    const { a } = kazoo;
    const path = `${await ownPath(server.client)}/gate`;
    const gate = new DoubleBarrier(server.client, path, { members: 2, id: "ours" });
    const [theirs] = await Promise.all([a.call("gate.enter", path, 2), gate.enter({ timeoutMs: longWaitMs })]);
    expect(theirs).toBe(true);
    const leaving = a.call("gate.leave", path);
    const round = await gate.leave({ timeoutMs: longWaitMs });
    await leaving;
    expect(round).toMatchObject({ members: 2, lost: [] });
    expect(await server.view.children(path)).toEqual([]);
  });
});
