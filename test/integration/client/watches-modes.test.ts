import { type Client, connect, Permission } from "@quorate/core";
import { afterEach, beforeEach, describe, expect, inject, test } from "vitest";
import { observing } from "../../support/client/observing.ts";
import { follow } from "../../support/client/watching.ts";
import { eventually } from "../../support/eventually.ts";
import { ask } from "../../support/network/wire.ts";
import { oldServerDriver } from "../../support/servers/old-server.ts";
import { ownPath } from "../../support/servers/own-path.ts";

const { connectString, members } = inject("zookeeper");
const server = members[0] as string;

let client: Client;
let other: Client;
let path: string;

describe.each([
  ["persistent watches", {}],
  ["one-shot watches", { driver: oldServerDriver() }],
] as const)("on a server with %s", (kind, options) => {
  beforeEach(async () => {
    client = await connect(server, options);
    other = await connect(server, observing);
    path = await ownPath(other);
  });

  afterEach(async () => {
    await client.close();
    await other.close();
  });

  /** Waits for the event `last`. Events arrive in order, so all earlier ones have arrived too. */
  async function settled(seen: readonly string[], last: string): Promise<void> {
    await eventually(() => seen.includes(last));
  }

  test("a node watch reports only the znode's own changes", async () => {
    const watch = client.watch(`${path}/a`);
    const seen = follow(watch);
    await watch.ready;
    await other.create(`${path}/a`);
    await settled(seen, `created ${path}/a`);
    await other.create(`${path}/a/child`);
    await other.set(`${path}/a`, "1");
    await settled(seen, `dataChanged ${path}/a`);
    await other.delete(`${path}/a`, { recursive: true });
    await settled(seen, `deleted ${path}/a`);
    await other.create(`${path}/a`);
    await eventually(() => seen.length >= 4);
    expect(seen).toEqual(["created", "dataChanged", "deleted", "created"].map((type) => `${type} ${path}/a`));
  });

  test("a children watch reports changes to the child list, and the znode's creation and deletion", async () => {
    const watch = client.watch(`${path}/a`, { mode: "children" });
    const seen = follow(watch);
    await watch.ready;
    for (const [step, type] of [
      [() => other.create(`${path}/a`), "created"],
      [() => other.create(`${path}/a/b`), "childrenChanged"],
      [() => other.set(`${path}/a`, "1"), undefined],
      [() => other.set(`${path}/a/b`, "1"), undefined],
      [() => other.create(`${path}/a/b/c`), undefined],
      [() => other.delete(`${path}/a/b`, { recursive: true }), "childrenChanged"],
      [() => other.delete(`${path}/a`), "deleted"],
    ] as const) {
      const before = seen.length;
      await step();
      if (type !== undefined) await eventually(() => seen.length > before);
    }
    expect(seen).toEqual(
      ["created", "childrenChanged", "childrenChanged", "deleted"].map((type) => `${type} ${path}/a`),
    );
  });

  test("a recursive watch reports changes to all descendants", async () => {
    await other.create(`${path}/old/leaf`, null, { parents: true });
    const watch = client.watch(path, { mode: "recursive" });
    const seen = follow(watch);
    await watch.ready;
    const steps: readonly (readonly [() => Promise<unknown>, string])[] = [
      [() => other.create(`${path}/a`), `created ${path}/a`],
      [() => other.create(`${path}/a/b`), `created ${path}/a/b`],
      [() => other.set(`${path}/a/b`, "1"), `dataChanged ${path}/a/b`],
      [() => other.set(`${path}/old/leaf`, "1"), `dataChanged ${path}/old/leaf`],
      [() => other.set(path, "1"), `dataChanged ${path}`],
      [() => other.delete(`${path}/a/b`), `deleted ${path}/a/b`],
      [() => other.delete(`${path}/a`), `deleted ${path}/a`],
    ];
    for (const [step, event] of steps) {
      await step();
      await settled(seen, event);
    }
    expect(seen).toEqual(steps.map(([, event]) => event));
  });

  test("a recursive watch reports parents first on creation and last on deletion", async () => {
    const watch = client.watch(path, { mode: "recursive" });
    const seen = follow(watch);
    await watch.ready;
    await other.transaction().create(`${path}/a`).create(`${path}/a/b`).create(`${path}/a/b/c`).commit();
    await settled(seen, `created ${path}/a/b/c`);
    await other.transaction().delete(`${path}/a/b/c`).delete(`${path}/a/b`).delete(`${path}/a`).commit();
    await settled(seen, `deleted ${path}/a`);
    expect(seen).toEqual([
      `created ${path}/a`,
      `created ${path}/a/b`,
      `created ${path}/a/b/c`,
      `deleted ${path}/a/b/c`,
      `deleted ${path}/a/b`,
      `deleted ${path}/a`,
    ]);
  });

  test("a recursive watch survives the deletion of its root", async () => {
    const watch = client.watch(`${path}/a`, { mode: "recursive" });
    const seen = follow(watch);
    await watch.ready;
    for (let round = 1; round <= 2; round++) {
      await other.transaction().create(`${path}/a`).create(`${path}/a/b`).commit();
      await eventually(() => seen.filter((event) => event === `created ${path}/a/b`).length === round);
      await other.delete(`${path}/a`, { recursive: true });
      await eventually(() => seen.filter((event) => event === `deleted ${path}/a`).length === round);
    }
    expect(seen).toHaveLength(8);
  });

  test("watches in different modes on one path each report only their own events", async () => {
    const watches = (["children", "node", "recursive", "children"] as const).map((mode) =>
      client.watch(path, { mode }),
    );
    const [early, node, tree, late] = watches.map((watch) => follow(watch)) as [string[], string[], string[], string[]];
    await Promise.all(watches.map(({ ready }) => ready));
    await other.create(`${path}/a`);
    await eventually(() => [early, late, tree].every((seen) => seen.length === 1));
    await other.set(`${path}/a`, "1");
    await settled(tree, `dataChanged ${path}/a`);
    await other.set(path, "1");
    await settled(node, `dataChanged ${path}`);
    await other.delete(`${path}/a`);
    await settled(tree, `deleted ${path}/a`);
    await eventually(() => [early, late].every((seen) => seen.length === 2));
    expect(node).toEqual([`dataChanged ${path}`]);
    expect(early).toEqual([`childrenChanged ${path}`, `childrenChanged ${path}`]);
    expect(late).toEqual(early);
    expect(tree).toEqual([`created ${path}/a`, `dataChanged ${path}/a`, `dataChanged ${path}`, `deleted ${path}/a`]);
  });

  test("closing one of two watches on a path does not affect the other", async () => {
    const kept = client.watch(path, { mode: "children" });
    const ended = client.watch(path, { mode: "recursive" });
    const seen = follow(kept);
    await Promise.all([kept.ready, ended.ready]);
    await ended.close();
    await other.create(`${path}/a`);
    await other.create(`${path}/b`);
    await eventually(() => seen.length >= 1);
    expect(new Set(seen)).toEqual(new Set([`childrenChanged ${path}`]));
  });

  test("a watch reports a write that the same client sends right after watch()", async () => {
    const watch = client.watch(path, { mode: "recursive" });
    const seen = follow(watch);
    if (kind === "one-shot watches") await watch.ready;
    await client.create(`${path}/mine`);
    await settled(seen, `created ${path}/mine`);
  });

  test("breaking out of the loop removes the watch from the server", async () => {
    await other.create(`${path}/a/b`, null, { parents: true });
    const watch = client.watch(path, { mode: "recursive" });
    await watch.ready;
    const isWatched = async (): Promise<boolean> => (await ask(server, "wchp")).includes(path);
    expect(await isWatched()).toBe(true);
    void other.set(path, "1");
    for await (const event of watch) {
      expect(event).toMatchObject({ type: "dataChanged", path });
      break;
    }
    await eventually(async () => !(await isWatched()));
  });

  test("events use application paths under a chroot", async () => {
    await using rooted = await connect(`${server}${path}`, options);
    const watch = rooted.watch("/", { mode: "recursive" });
    const seen = follow(watch);
    await watch.ready;
    await other.create(`${path}/a`);
    await settled(seen, "created /a");
    await other.set(path, "1");
    await settled(seen, "dataChanged /");
  });

  test("iteration ends when the signal aborts or the client closes", async () => {
    const controller = new AbortController();
    const aborted = follow(client.watch(path, { signal: controller.signal }));
    const open = follow(client.watch(path, { mode: "recursive" }));
    controller.abort();
    await settled(aborted, "end");
    await client.close();
    await settled(open, "end");
  });
});

test("a watch without read permission throws NoAuthError and rejects ready", async () => {
  await using owner = await connect(connectString, {
    driver: oldServerDriver(),
    auth: { scheme: "digest", username: "a", password: "b" },
  });
  await using stranger = await connect(connectString, { driver: oldServerDriver() });
  const secret = `${await ownPath(owner)}/secret`;
  await owner.create(secret, null, { acl: [{ perms: Permission.all, id: { scheme: "auth", id: "" } }] });
  // Sync first, because a server that does not have the znode yet would not reject the watch.
  await stranger.sync(secret, { quorum: true });
  const watch = stranger.watch(secret, { mode: "children" });
  const seen = follow(watch);
  await expect(watch.ready).rejects.toMatchObject({ code: "NO_AUTH" });
  await eventually(() => seen.length > 0);
  expect(seen).toEqual(["NoAuthError"]);
});
