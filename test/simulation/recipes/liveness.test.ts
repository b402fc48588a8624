import assert from "node:assert/strict";
import { EphemeralNode, Group, watchAlive } from "@quorate/liveness";
import { connected, quick } from "../support/connected.ts";
import { leavesBehind } from "../support/left-behind.ts";
import { pause } from "../support/pause.ts";
import { releases } from "../support/releases.ts";
import { scenario } from "../support/scenario.ts";
import { eventually, storm, throughStorm } from "../support/storm.ts";

const names = ["a", "b", "c"];

scenario("EphemeralNode ends with its latest data, and watchAlive() converges to the true status", 8, async (world) => {
  const zookeeper = world.ensemble(quick);
  const newest = new Map<string, string>();
  /** Each process's own value of `isPresent`. */
  const present = new Map<string, boolean>();
  let isOver = false;
  for (const name of names) {
    world.process(name, async () => {
      await using client = await connected(zookeeper);
      newest.set(name, "0");
      await using node = await EphemeralNode.keep(client, `/alive/${name}`, "0");
      for (let i = 1; world.now < storm.until; i++) {
        newest.set(name, String(i));
        await node.set(String(i));
        await pause(1_500);
      }
      for (; !isOver; await pause(500)) present.set(name, node.isPresent);
    });
  }
  const statuses = new Map<string, string>();
  world.process("watcher", async () => {
    // A restarted watcher is not notified of processes that died earlier.
    statuses.clear();
    await using client = await connected(zookeeper);
    for await (const { path, status } of watchAlive(client, "/alive", { mode: "children", graceMs: 1_000 })) {
      statuses.set(path, status);
    }
  });
  const assertAll = (status: string): void =>
    assert.deepEqual(
      names.map((name) => statuses.get(`/alive/${name}`)),
      names.map(() => status),
    );
  await throughStorm(world);
  await eventually(world, () => {
    const { nodes } = (zookeeper.leader ?? zookeeper.member(1)).state.tree;
    for (const name of names) {
      assert.equal(present.get(name), true);
      assert.equal(String(Buffer.from(nodes.get(`/alive/${name}`)?.data ?? [])), newest.get(name));
    }
    assertAll("alive");
  });
  isOver = true;
  await eventually(world, () => assertAll("dead"));
  await leavesBehind(world, zookeeper);
});

for (const version of releases) {
  scenario(`Group.watch() reports each membership change once, on ZooKeeper ${version}`, 5, async (world) => {
    const zookeeper = world.ensemble({ ...quick, version });
    const views = new Map<string, ReadonlySet<string>>();
    for (const name of names) {
      world.process(name, async () => {
        const client = await connected(zookeeper);
        const group = new Group(client, "/group");
        const view = new Set<string>();
        views.set(name, view);
        const watch = async (): Promise<void> => {
          for await (const event of group.watch()) {
            if (event.type === "snapshot") {
              assert.equal(view.size, 0);
              for (const { id } of event.members) view.add(id);
            } else if (event.type === "joined") {
              assert.ok(!view.has(event.member.id), "joined twice");
              view.add(event.member.id);
            } else {
              assert.ok(view.has(event.member.id), `${event.type} for an unknown member`);
              if (event.type === "left") view.delete(event.member.id);
            }
          }
        };
        const comeAndGo = async (): Promise<void> => {
          while (world.now < storm.until) {
            await using _ = await group.join(name);
            await pause(2_500);
          }
          if (name !== "a") await group.join(name);
        };
        await Promise.all([watch(), comeAndGo()]);
      });
    }
    await throughStorm(world);
    await eventually(world, () => {
      for (const name of names) assert.deepEqual([...(views.get(name) ?? [])].sort(), ["b", "c"]);
    });
  });
}
