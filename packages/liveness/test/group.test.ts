import { CreateMode } from "@quorate/protocol";
import { beforeEach, describe, expect, it } from "vitest";
import { consume, serveCall } from "../../../test/support/fake/consume.ts";
import type { ZnodeTree } from "../../../test/support/fake/znode-tree.ts";
import { clientForEach } from "../../core/test/support/client-for-each.ts";
import { Group } from "../src/index.ts";

const opened = clientForEach();
let tree: ZnodeTree;
let group: Group;

beforeEach(() => {
  tree = opened.driver.tree;
  tree.create("/g");
  group = new Group(opened.client, "/g");
});

const served = <T>(call: Promise<T>): Promise<T> => serveCall(opened.driver, call);

it("join() keeps a znode with the member's data until the member is closed", async () => {
  const member = await served(group.join("a", "hello"));
  expect(tree.data("/g/a")).toBe("hello");
  await served(member.close());
  expect(tree.children("/g")).toEqual([]);
});

describe("members()", () => {
  it("returns each member's id, data and stat after a sync", async () => {
    const { stat } = tree.create("/g/a", CreateMode.persistent, 0n, "hello");
    expect(await served(group.members())).toStrictEqual([{ id: "a", data: Buffer.from("hello"), stat }]);
    expect(opened.driver.session.log).toEqual(["sync /g", "getChildren /g", "getData /g/a"]);
  });

  it("returns the oldest member first, and unreadable members last in the order of their ids", async () => {
    for (const id of ["c", "a"]) tree.createUnreadable(`/g/${id}`);
    for (const id of ["y", "z", "x"]) tree.create(`/g/${id}`);
    tree.createUnreadable("/g/b");
    const members = await served(group.members());
    expect(members.map(({ id }) => id)).toEqual(["y", "z", "x", "a", "b", "c"]);
    expect(members.at(-1)).toMatchObject({ data: null, stat: { czxid: -1n }, unreadable: true });
  });

  it("omits a member that leaves after the listing", async () => {
    tree.create("/g/a");
    const members = group.members();
    await opened.driver.session.serve(2);
    tree.delete("/g/a");
    expect(await served(members)).toEqual([]);
  });

  it("lists again if a member is replaced after the listing", async () => {
    tree.create("/g/old");
    const members = group.members();
    await opened.driver.session.serve(2);
    tree.create("/g/new");
    tree.delete("/g/old");
    expect(await served(members)).toMatchObject([{ id: "new" }]);
  });

  it("lists at most three times, and reads a remaining member once", async () => {
    const { session } = opened.driver;
    for (const id of ["stays", "0"]) tree.create(`/g/${id}`);
    const members = group.members();
    for (const [id, requests] of [2, 3, 2].entries()) {
      await session.serve(requests);
      tree.create(`/g/${id + 1}`);
      tree.delete(`/g/${id}`);
    }
    expect(await served(members)).toMatchObject([{ id: "stays" }]);
    expect(session.log.filter((request) => request === "getChildren /g")).toHaveLength(3);
    expect(session.log.filter((request) => request === "getData /g/stays")).toHaveLength(1);
  });

  it("returns no members if the group's znode is missing", async () => {
    tree.delete("/g");
    expect(await served(group.members())).toEqual([]);
  });
});

describe("watch()", () => {
  it("starts with a snapshot in the order of members()", async () => {
    tree.createUnreadable("/g/a");
    for (const id of ["y", "z", "x"]) tree.create(`/g/${id}`);
    const members = await served(group.members());
    expect(await consume(opened.driver, group.watch()).take()).toEqual([{ type: "snapshot", members }]);
  });

  it("yields joined, updated and left as a member's znode changes", async () => {
    const events = consume(opened.driver, group.watch());
    await events.take();
    const before = { id: "a", data: Buffer.from("1"), stat: tree.create("/g/a", CreateMode.persistent, 0n, "1").stat };
    expect(await events.take()).toEqual([{ type: "joined", member: before }]);
    const member = { id: "a", data: Buffer.from("2"), stat: tree.set("/g/a", "2") };
    expect(await events.take()).toEqual([{ type: "updated", member, before }]);
    tree.delete("/g/a");
    expect(await events.take()).toEqual([{ type: "left", member }]);
  });

  it("ends and removes its watch when the signal aborts", async () => {
    const stop = new AbortController();
    const events = consume(opened.driver, group.watch({ signal: stop.signal }));
    await events.take();
    stop.abort();
    expect([await events.take(), events.loop.state, tree.watched]).toEqual([[], "done", []]);
  });
});

it.each<[string, string, () => unknown]>([
  ["new Group", "client must be", () => new Group("zk" as never, "/g")],
  ["group", "path must start with /", () => new Group(opened.client, "g")],
  ["join", "id must be a single path component", () => group.join("a/b")],
  ["join", 'has no option "typo"', () => group.join("a", null, { typo: 1 } as never)],
  ["members", 'has no option "typo"', () => group.members({ typo: 1 } as never)],
  ["watch", 'has no option "typo"', () => group.watch({ typo: 1 } as never)],
])("%s fails with InvalidArgumentError: %s", async (op, message, call) => {
  const error = { code: "INVALID_ARGUMENT", op, message: expect.stringContaining(message) };
  await expect(async () => call()).rejects.toMatchObject(error);
});
