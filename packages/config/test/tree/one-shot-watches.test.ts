import { join } from "node:path";
import { creatorAcl, digestAcl, openAcl, type Transport, wireDriver } from "@quorate/core";
import { expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigTree, type TreeValue } from "../../src/index.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

/** Delivers each frame after 20 ms, in a packet of its own. */
function distant(transport: Transport): Transport {
  let dueAt = 0;
  return {
    resolve: (host) => transport.resolve(host),
    connect: (target, events) =>
      transport.connect(target, {
        ...events,
        data(chunk) {
          for (let rest = Buffer.from(chunk); rest.length > 0; ) {
            const frame = rest.subarray(0, 4 + rest.readInt32BE(0));
            rest = rest.subarray(frame.length);
            dueAt = Math.max(dueAt + 3, performance.now() + 20);
            setTimeout(() => events.data(frame), dueAt - performance.now());
          }
        },
      }),
  };
}

/** Immediates stay real, so each millisecond gets a turn of the event loop. */
async function advance(ms: number): Promise<void> {
  for (let elapsed = 0; elapsed < ms; elapsed++) {
    vi.advanceTimersByTime(1);
    await new Promise((resolve) => setImmediate(resolve));
  }
}

async function advancing<Result>(promise: Promise<Result>): Promise<Result> {
  const settled = vi.fn();
  promise.then(settled, settled);
  while (settled.mock.calls.length === 0) await advance(10);
  return await promise;
}

async function openTree(roots: string[], version: "3.5.10" | "3.9.6" = "3.5.10") {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const { server, open } = await zookeeperForTest({ version });
  const writer = await advancing(open());
  const reader = await advancing(open({ driver: wireDriver({ transport: distant(server.transport) }) }));
  onTestFinished(async () => void (await advancing(Promise.all([writer.close(), reader.close()]))));
  for (const path of ["/a/active", ...roots.map((root) => `${root}/keys/k0`)]) {
    await advancing(writer.create(path, "0", { parents: true }));
  }
  return { writer, tree: await advancing(ConfigTree.open(reader, roots)) };
}

test.for(["/a", "/b"])("ConfigTree with one-shot watches publishes a transaction on /a and %s once", async (root) => {
  const { writer, tree } = await openTree(["/a", "/b"]);
  const values: unknown[] = [];
  tree.on("change", ({ value }) => values.push(value));
  const transaction = writer.transaction().set("/a/active", "1").create(`${root}/db`).create(`${root}/db/main`);
  await advancing(transaction.create(`${root}/db/main/port`, "1").commit());
  await advance(400);
  expect(values).toEqual([{ active: 1, keys: { k0: 0 }, db: { main: { port: 1 } } }]);
});

test.for([1, 2, 3])("ConfigTree with one-shot watches publishes during steady writes to %i roots", async (count) => {
  const roots = ["/a", "/b", "/c"].slice(0, count);
  const { writer, tree } = await openTree(roots);
  const writes: Promise<unknown>[] = [];
  for (let index = 0; index < 50; index++) {
    const [prefix, key] = [`${roots[index % count]}/keys/k`, Math.floor(index / count)];
    const transaction = writer.transaction().delete(prefix + key);
    writes.push(transaction.create(prefix + (key + 1), "1").commit());
    if (index === 10) writes.push(writer.set("/a/active", "1"));
    await advance(70);
  }
  await Promise.all(writes);
  expect(tree.value).toMatchObject({ active: 1 });
});

test.for(["3.5.10", "3.9.6"] as const)(
  "ConfigTree on %s never shows half of a transaction that arrives while it reads a later root",
  async (version) => {
    const { writer, tree } = await openTree(["/a", "/b"], version);
    await advancing(writer.transaction().create("/b/other", "0").create("/b/size", "0").commit());
    await advance(200);
    const pairs: unknown[] = [];
    tree.on("change", ({ value }) => pairs.push([value["active"], value["size"]]));
    const writes: Promise<unknown>[] = [];
    for (const path of ["/b/keys/k0", "/b/other"]) {
      writes.push(writer.set(path, "1"));
      await advance(15);
    }
    writes.push(writer.transaction().set("/b/size", "1").set("/a/active", "1").commit());
    await advance(200);
    await Promise.all(writes);
    expect(pairs).toEqual([[1, 1]]);
  },
);

test("ConfigTree with one-shot watches starts from its snapshot and updates while one root is unreadable", async () => {
  const { open } = await zookeeperForTest({ version: "3.5.10" });
  const writer = await open({ auth: { scheme: "digest", username: "operator", password: "secret" } });
  const [reader, roots] = [await open(), ["/a", "/b"]];
  const snapshotFile = join(await temporaryDirectory(), "snapshot");
  for (const path of ["/a/x", "/b/y"]) await writer.create(path, "0", { parents: true });
  await (await ConfigTree.open(reader, roots, { snapshotFile })).close();
  await writer.setAcl("/b", creatorAcl);
  await expect(ConfigTree.open(reader, roots)).rejects.toMatchObject({ code: "NO_AUTH", path: "/b" });
  await using tree = await ConfigTree.open(reader, roots, { snapshotFile });
  expect([tree.value, tree.stale, tree.unreadable]).toEqual([{ x: 0, y: 0 }, true, ["/b"]]);
  await writer.set("/a/x", "1");
  await eventually(() => tree.value["x"] === 1);
  await writer.set("/b/y", "1");
  await writer.setAcl("/b", openAcl);
  await eventually(() => !tree.stale);
  expect(tree.value).toEqual({ x: 1, y: 1 });
});

test("ConfigTree with one-shot watches publishes during steady writes while another root is unreadable", async () => {
  const { writer, tree } = await openTree(["/a", "/b"]);
  // An ACL change triggers no watch, so a write precedes it.
  await advancing(Promise.all([writer.create("/b/key", "1"), writer.setAcl("/b", [digestAcl("ann", "secret")])]));
  await advance(400);
  expect(tree.unreadable).toEqual(["/b"]);
  const writes: Promise<unknown>[] = [];
  for (let index = 0; index < 50; index++) {
    const transaction = writer.transaction().delete(`/a/keys/k${index}`);
    writes.push(transaction.create(`/a/keys/k${index + 1}`, "1").commit());
    if (index === 10) writes.push(writer.set("/a/active", "1"));
    await advance(70);
  }
  await Promise.all(writes);
  expect(tree.value).toMatchObject({ active: 1 });
});

test.for([150, 700])(
  "ConfigTree with one-shot watches shows part of a transaction only as stale, below %i children",
  async (count) => {
    const { writer, tree } = await openTree(["/a", "/b"]);
    const filling = writer.transaction();
    for (let index = 1; index < count; index++) filling.create(`/b/keys/k${index}`, "0");
    await advancing(filling.commit());
    const hasKey = (value: TreeValue, key: string): boolean => key in (value["keys"] as object);
    while (!hasKey(tree.value, `k${count - 1}`) || tree.stale) await advance(10);
    // This listing starts the throttle.
    await advancing(writer.create("/b/keys/first", "0"));
    while (!hasKey(tree.value, "first")) await advance(1);
    const versions: unknown[] = [];
    tree.on("change", ({ value, stale }) => versions.push([value["active"], hasKey(value, "new"), stale, tree.stale]));
    await advancing(writer.transaction().set("/a/active", "1").create("/b/keys/new", "1").commit());
    await advance(1_500);
    const whole = [1, true, false, false];
    expect(versions).toEqual(count === 150 ? [whole] : [[1, false, true, true], whole]);
  },
);

test("ConfigTree with one-shot watches drops a key that is deleted after a resync has found it", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const { server, open } = await zookeeperForTest({ version: "3.5.10" });
  const [writer, reader] = [await advancing(open()), await advancing(open())];
  onTestFinished(async () => void (await advancing(Promise.all([writer.close(), reader.close()]))));
  // The watch's next listing of so many children is throttled, so the resync finds the key first.
  const filling = writer.transaction().create("/app");
  for (let index = 0; index < 1_000; index++) filling.create(`/app/k${index}`, "0");
  await advancing(filling.commit());
  const tree = await advancing(ConfigTree.open(reader, "/app"));
  server.dropConnections({ sessionId: reader.session?.id });
  await advancing(writer.create("/app/size", "2"));
  while (tree.value["size"] !== 2) await advance(10);
  await advancing(writer.delete("/app/size"));
  await advance(1_500);
  expect([tree.value["size"], tree.stale]).toEqual([undefined, false]);
});
