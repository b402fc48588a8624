import { EphemeralNode, Group, type GroupEvent, type KeepOptions, watchAlive } from "@quorate/liveness";
import { expect } from "vitest";
import { sleep } from "../../support/sleep.ts";
import type { Scenario } from "../support/scenario.ts";
import { holdUnderFault, pair, textAt } from "../support/steps.ts";

function kept(options: KeepOptions, more: Pick<Scenario, "unsupported"> = {}): Scenario {
  return {
    name: `EphemeralNode in mode ${options.mode}`,
    hasAcl: true,
    deletes: /^\/deep\/node/,
    keeps: /^\/deep\/[^/]*node[^/]*$/,
    survivesRestore: true,
    samplesLateWrites: options.mode === "ephemeral" || options.mode === "container",
    ...more,
    start: (scene) => async () => {
      const { client, other, acl, opens, waits, until } = scene;
      const node = await opens((call) => EphemeralNode.keep(client, "/deep/node", "1", { ...options, acl, ...call }));
      await waits((call) => node.set("2", call));
      const path = (): string => (node.state.kind === "present" ? node.state.path : node.path);
      const isStored = async (): Promise<boolean> => node.isPresent && (await textAt(other, path())) === "2";
      await until(isStored);
      if (options.mode === "ephemeral") await other.delete(path());
      await scene.work();
      await until(isStored);
    },
  };
}

function idsAfter(events: readonly GroupEvent[]): string {
  let ids = new Set<string>();
  for (const event of events) {
    if (event.type === "snapshot") ids = new Set(event.members.map(({ id }) => id));
    else if (event.type === "left") ids.delete(event.member.id);
    else ids.add(event.member.id);
  }
  return [...ids].join();
}

export const livenessScenarios: readonly Scenario[] = [
  kept({ mode: "ephemeral" }),
  kept({ mode: "ephemeral-sequential" }),
  kept({ mode: "persistent" }),
  kept({ mode: "container" }, { unsupported: ["3.4", "keeper"] }),
  kept({ mode: "ttl", ttlMs: 600_000 }, { unsupported: ["3.4", "keeper"] }),
  {
    name: "EphemeralNode that leaves its znode",
    keeps: /^\/node$/,
    start:
      ({ client, other, waits, cleans, leaves }) =>
      async () => {
        const node = await waits((call) => EphemeralNode.keep(client, "/node", "1", { mode: "persistent", ...call }));
        await cleans(() => node.leave());
        expect(await textAt(other, "/node")).toBe("1");
        leaves("/node");
      },
  },
  {
    name: "Group member that replaces an earlier one",
    samplesLateWrites: true,
    hasAcl: true,
    keeps: /^\/group\/id$/,
    start(scene) {
      const { client, other, acl, opens, watches, until } = scene;
      const group = new Group(client, "/group");
      return async () => {
        await other.create("/group/id", "old", { mode: "ephemeral", parents: true, acl });
        try {
          // The client is notified of the deletion of the earlier znode.
          const events = watches((call) => group.watch(call));
          await until(() => events.length > 0);
          const member = await opens((call) => group.join("id", "new", { acl, ...call }));
          await holdUnderFault(scene);
          // Long enough for two reconnects.
          await sleep(500);
          await until(async () => member.isPresent && (await textAt(other, "/group/id")) === "new");
        } finally {
          if ((await textAt(other, "/group/id")) === "old") await other.delete("/group/id");
        }
      };
    },
  },
  {
    name: "Group observer",
    start(scene) {
      const { watches, reads, until } = scene;
      const [mine, theirs] = pair(scene, (client) => new Group(client, "/group"));
      return async () => {
        const events = watches((call) => mine.watch(call));
        await until(() => events.length > 0);
        await using member = await theirs.join("theirs", "data");
        await until(() => idsAfter(events) === "theirs");
        await reads(
          (call) => mine.members(call),
          (members) => expect(members).toMatchObject([{ id: "theirs" }]),
        );
        await member.close();
        await until(() => idsAfter(events) === "");
      };
    },
  },
  ...(["node", "children"] as const).map(
    (mode): Scenario => ({
      name: `watchAlive() in mode ${mode}`,
      start:
        ({ client, other, watches, until }) =>
        async () => {
          await using node = await EphemeralNode.keep(other, "/alive/worker");
          const path = mode === "node" ? "/alive/worker" : "/alive";
          const reports = watches((call) => watchAlive(client, path, { mode, ...call }));
          await until(() => reports.at(-1)?.status === "alive");
          await node.close();
          await until(() => reports.at(-1)?.status === "dead");
        },
    }),
  ),
];
