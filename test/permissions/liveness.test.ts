import { creatorAcl } from "@quorate/core";
import { EphemeralNode, Group, watchAlive } from "@quorate/liveness";
import { expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { identities } from "./support/identities.ts";

const scene = identities();

test("Group.watch() reports joins and leaves without read permission for the members' znodes", async () => {
  const { alice, bob, path } = scene;
  const seen: string[] = [];
  const watching = (async () => {
    for await (const event of new Group(bob, path).watch()) {
      if (event.type === "snapshot") seen.push(`snapshot of ${event.members.map(({ id }) => id).join(" ")}`);
      else seen.push(`${event.type} ${event.member.id}${event.member.unreadable === true ? ", unreadable" : ""}`);
    }
  })();
  const early = await new Group(alice, path).join("early", "1");
  await eventually(() => seen.some((line) => line.includes("early")));
  const own = await new Group(bob, path).join("own", "1");
  await using _ = await new Group(alice, path).join("late", "1");
  await eventually(() => seen.includes("joined late, unreadable"));
  await early.close();
  await eventually(() => seen.includes("left early, unreadable"));
  await own.close();
  await eventually(() => seen.includes("left own"));
  expect(seen).toContain("joined own");
  expect(await new Group(bob, path).members()).toMatchObject([{ id: "late", data: null, unreadable: true }]);
  await bob.close();
  await watching;
});

test.each(["node", "children"] as const)(
  "watchAlive() in mode %s reports alive and dead without read permission for the znode",
  async (mode) => {
    const { alice, bob, path } = scene;
    const at = `${path}/worker`;
    const seen: string[] = [];
    const watching = (async () => {
      for await (const { status } of watchAlive(bob, mode === "node" ? at : path, { mode })) seen.push(status);
    })();
    if (mode === "node") await eventually(() => seen.length === 1);
    for (const round of [1, 2]) {
      const node = await EphemeralNode.keep(alice, at);
      await eventually(() => seen.filter((status) => status === "alive").length === round);
      await node.close();
      await eventually(() => seen.at(-1) === "dead");
    }
    await bob.close();
    await watching;
  },
);

test("watch(), members() and watchAlive() reject with NO_AUTH without read permission for the parent", async () => {
  const { alice, bob, path } = scene;
  await alice.create(`${path}/closed/worker`, null, { parents: true, acl: creatorAcl });
  const first = (followed: AsyncIterableIterator<unknown>) => followed.next();
  const rejected = { code: "NO_AUTH" };
  await expect(first(new Group(bob, `${path}/closed`).watch())).rejects.toMatchObject(rejected);
  await expect(new Group(bob, `${path}/closed`).members()).rejects.toMatchObject(rejected);
  await expect(first(watchAlive(bob, `${path}/closed`, { mode: "children" }))).rejects.toMatchObject(rejected);
  await expect(first(watchAlive(bob, `${path}/closed/worker`))).rejects.toMatchObject(rejected);
});
