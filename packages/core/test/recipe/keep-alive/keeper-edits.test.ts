import { ErrorCode } from "@quorate/protocol";
import { describe, expect, it } from "vitest";
import { trackSettled } from "../../../../../test/support/fake/turns.ts";
import { type DataAdapter } from "../../../src/recipe/keep-alive/data-adapter.ts";
import type { KeepOptions } from "../../../src/recipe/keep-alive/options.ts";
import { type KeeperProcess, processesForEach, run, served, start, tree } from "../../support/keeper-processes.ts";

processesForEach();

/** A process whose adapter appends the last edit to the data. `edits` lists the calls of `onEdit()`. */
async function adapted(mode: KeepOptions["mode"] = "ephemeral") {
  const edits: string[] = [];
  let suffix = "";
  const adapter: DataAdapter = {
    prepare: async () => {},
    adapt: (data) => `${data as string}${suffix}`,
    onEdit(stored, written) {
      suffix = Buffer.from(stored ?? []).toString();
      edits.push(`${suffix} over ${written as string}`);
    },
  };
  return { process: await start(), adapter, edits, options: { mode, adapter } };
}

async function kept(mode?: KeepOptions["mode"]) {
  const { process, edits, options } = await adapted(mode);
  return { process, edits, node: await process.keep("1", options) };
}

function edit(data: string, path = "/n"): void {
  tree.apply({ op: "setData", path, data: Buffer.from(data), version: -1 });
}

/** The number of reads since the last call. */
function takeReads({ session }: KeeperProcess): number {
  return session.takeLog().filter((entry) => entry.startsWith("getData")).length;
}

describe.each(["ephemeral", "persistent"] as const)("onEdit() in mode %s", (mode) => {
  it("is called once for each edit, with the last confirmed data and after one read", async () => {
    const { process, node, edits } = await kept(mode);
    edit("a");
    await run();
    expect([edits, takeReads(process), tree.data("/n")]).toEqual([["a over 1"], 1, "a"]);
    await served(node.set("2"));
    expect(tree.data("/n")).toBe("2a");
    edit("b");
    await run();
    expect(edits).toEqual(["a over 1", "b over 2"]);
  });

  it("is not called, and costs no read, for the keeper's own writes and a deletion", async () => {
    const { process, node, edits } = await kept(mode);
    await served(node.set("2"));
    tree.delete("/n");
    await run();
    await served(node.close());
    expect([edits, takeReads(process)]).toEqual([[], 0]);
  });

  it("is called for each edit that conflicts with set(), whose retry stores the new form", async () => {
    const { process, node, edits } = await kept(mode);
    process.takeWrites();
    trackSettled(node.set("2"));
    for (const data of ["a", "b"]) {
      await process.serveUntil("setData");
      edit(data);
      await process.serveOne();
    }
    await run();
    expect([edits, tree.data("/n"), process.takeWrites().length]).toEqual([["a over 1", "b over 1"], "2b", 3]);
  });

  it("makes set() read the version again, which may have changed during the read of the edit", async () => {
    const { process, node, edits } = await kept(mode);
    trackSettled(node.set("2"));
    await process.serveUntil("exists");
    edit("a");
    await process.serveUntil("getData");
    edit("b");
    process.takeWrites();
    await run();
    expect([edits, tree.data("/n"), process.takeWrites()]).toEqual([["b over 1"], "2b", ["setData /n"]]);
  });

  it("is called for an edit before the watch is set", async () => {
    const { process, options, edits } = await adapted(mode);
    process.keeping("1", options);
    await process.serveUntil("create2");
    await process.serveOne();
    edit("a");
    await run();
    expect(edits).toEqual(["a over 1"]);
  });

  it("is called for an edit whose znode is deleted one request later", async () => {
    const { process, edits } = await kept(mode);
    edit("a");
    await process.serveUntil("getData");
    expect(process.session.open.map(({ operation }) => operation.op)).toEqual(["getData", "exists"]);
    await process.serveOne();
    tree.delete("/n");
    await run();
    expect([edits, tree.data("/n")]).toEqual([["a over 1"], "1a"]);
  });

  it("is called for an edit between two sessions, before the keeper overwrites it", async () => {
    const { process, edits } = await kept(mode);
    await process.expire("linger");
    edit("a");
    await process.reconnect();
    expect([edits, tree.data("/n")]).toEqual([["a over 1"], "1a"]);
  });

  it("is not called for the znode of an older process", async () => {
    await (await start()).keep("old", { mode });
    edit("a");
    const { process, edits } = await kept(mode);
    expect([edits, takeReads(process), tree.data("/n")]).toEqual([[], 0, "1"]);
  });

  it.each(["a watch event", "set()"])("is not called if the znode is replaced before the read for %s", async (by) => {
    const { process, node, edits } = await kept(mode);
    if (by === "set()") {
      trackSettled(node.set("2"));
      await process.serveUntil("exists");
    }
    edit("a");
    await process.serveUntil("getData");
    tree.delete("/n");
    tree.create("/n");
    edit("b");
    await run();
    expect(edits).toEqual([]);
  });

  it("does not block set() if the edit is unreadable", async () => {
    const { process, node, edits } = await kept(mode);
    process.rejects = { getData: ErrorCode.NO_AUTH };
    edit("a");
    await run();
    takeReads(process);
    await served(node.set("2"));
    expect([edits, takeReads(process), tree.data("/n"), process.logged]).toEqual([[], 0, "2", []]);
  });

  it("is called in the next session for an edit whose read has failed", async () => {
    const { process, edits } = await kept(mode);
    process.rejects = { getData: ErrorCode.NO_AUTH };
    edit("a");
    await run();
    process.rejects = {};
    await process.expire("linger");
    await process.reconnect();
    expect(edits).toEqual(["a over 1"]);
  });
});

describe.each(["ephemeral", "ephemeral-sequential"] as const)("after a lost response to an %s create", (mode) => {
  it.each([
    { data: "a", expected: [["a over 1"], "1a"] },
    { data: undefined, expected: [[], "1"] },
  ])("onEdit() is called only if the znode was edited meanwhile (edit: $data)", async ({ data, expected }) => {
    const { process, options, edits } = await adapted(mode);
    process.keeping("1", options);
    await process.serveUntil("create2");
    await process.disconnect("applied");
    const path = tree.paths.at(-1) as string;
    if (data !== undefined) edit(data, path);
    await process.reconnect();
    expect([edits, tree.data(path)]).toEqual(expected);
  });
});

it("onEdit() is not called for a znode that another call of the same session has written", async () => {
  const { process, options, edits } = await adapted();
  await served(process.client.create("/n", "0", { mode: "ephemeral" }));
  edit("a");
  await process.keep("1", options);
  expect([edits, tree.data("/n")]).toEqual([[], "1"]);
});

it("onEdit() is not called if a newer process takes a persistent znode over before the read", async () => {
  const { process, node, edits } = await kept("persistent");
  trackSettled(node.set("2"));
  await process.serveUntil("exists");
  edit("a");
  await process.serveUntil("getData");
  await process.disconnect();
  await (await start()).keep("new", { mode: "persistent" });
  await process.reconnect();
  expect([edits, tree.data("/n")]).toEqual([[], "new"]);
});

it("onEdit() is called once if the read for an edit already returns the next edit", async () => {
  const { process, edits } = await kept();
  edit("a");
  await process.serveUntil("getData");
  await process.serveOne();
  edit("b");
  await process.serveUntil("getData");
  edit("c");
  await run();
  expect(edits).toEqual(["a over 1", "c over 1"]);
});

it("a keeper whose adapter has no onEdit() does not read an edit", async () => {
  const { process, adapter, options } = await adapted();
  delete adapter.onEdit;
  const node = await process.keep("1", options);
  edit("a");
  await run();
  await served(node.set("2"));
  expect([takeReads(process), tree.data("/n")]).toEqual([0, "2"]);
});
