import { expect, test, vi } from "vitest";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigTree, ConfigWatcher } from "../../src/index.ts";

test.each([undefined, 3])(
  "300 concurrent edit() calls need a linear number of attempts (history: %s)",
  async (history) => {
    const client = await (await zookeeperForTest()).open();
    await using config = await ConfigWatcher.open(client, "/config", { default: 0 as unknown, history });
    const increment = vi.fn((value: unknown) => Number(value) + 1);
    await Promise.all(Array.from({ length: 300 }, () => config.edit(increment)));
    expect(Buffer.from((await client.get("/config")).data ?? []).toString()).toBe("300");
    expect(increment.mock.calls.length).toBeLessThan(3 * 300);
  },
);

test("edit() calls that are aborted while they wait for earlier ones do not run their callbacks", async () => {
  const client = await (await zookeeperForTest()).open();
  await using config = await ConfigWatcher.open(client, "/config", { default: 0 as unknown });
  const abort = new AbortController();
  const increment = vi.fn((value: unknown) => Number(value) + 1);
  const edits = Array.from({ length: 1_000 }, () => config.edit(increment, { signal: abort.signal }));
  abort.abort();
  expect((await Promise.allSettled(edits)).filter(({ status }) => status === "fulfilled")).toEqual([]);
  expect(increment.mock.calls.length).toBeLessThan(200);
});

test("the iterators of a ConfigTree share one comparison of two versions", async () => {
  const client = await (await zookeeperForTest()).open();
  await using tree = await ConfigTree.open(client, "/config", { default: { a: 1 } });
  const iterators = Array.from({ length: 100 }, () => tree.watch());
  await Promise.all(iterators.map((iterator) => iterator.next()));
  await client.create("/config", '{"a":2}');
  const results = await Promise.all(iterators.map((iterator) => iterator.next()));
  const changes = new Set(results.flatMap(({ value }) => value?.changes ?? []));
  expect([...changes]).toEqual([{ type: "changed", path: ["a"], before: 1, after: 2 }]);
});
