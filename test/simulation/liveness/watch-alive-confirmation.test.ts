import { connect, wireDriver } from "@quorate/core";
import { Group, watchAlive } from "@quorate/liveness";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, it } from "vitest";
import { distantTransport } from "../support/distant-transport.ts";

describe.each(["blocked", "on a partitioned follower", "on a partitioned leader"])("a watcher that is %s", (fault) => {
  it("gets dead from watchAlive() only for the member that has not returned within graceMs", () =>
    simulate({ seed: 1 }, async (world) => {
      const ensemble = world.ensemble();
      await world.run("5s");
      const leaderId = ensemble.leader?.id ?? expect.fail("the ensemble has no leader");
      const serverId = fault === "on a partitioned leader" ? leaderId : (leaderId % 3) + 1;
      const servers = ensemble.connectString.split(",");
      const watcherServer = servers.splice(serverId - 1, 1).join();
      await using client = await connect(servers.join(), { logger: false });
      const group = new Group(client, "/workers");
      const members = [await group.join("back"), await group.join("gone")];
      const statuses: string[] = [];
      const watcher = world.process("watcher", async () => {
        const observer = await connect(watcherServer, { logger: false });
        for await (const { path, status } of watchAlive(observer, "/workers", { mode: "children", graceMs: 2_000 }))
          statuses.push(`${path} ${status}`);
      });
      await world.run("1s");
      for (const member of members) await member.close();
      await world.run("200ms");
      expect(statuses.splice(0).slice(2)).toEqual(["/workers/back suspected", "/workers/gone suspected"]);

      if (fault === "blocked") watcher.pause();
      else ensemble.partition([serverId]);
      await group.join("back");
      await world.run("2500ms");
      expect(statuses).toEqual([]);
      if (fault === "blocked") watcher.resume();
      else ensemble.heal();
      await world.run("30s");
      expect(statuses.sort()).toEqual(["/workers/back alive", "/workers/gone dead"]);
      expect(await client.children("/workers")).toEqual(["back"]);
    }));
});

it("watchAlive() yields dead a few round trips after graceMs in a group that never stops changing", () =>
  simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    await using client = await connect(connectString);
    await using observer = await connect(connectString, { driver: wireDriver({ transport: distantTransport(60) }) });
    const group = new Group(client, "/workers");
    const leaver = await group.join("leaver");
    const others = await Promise.all(Array.from({ length: 20 }, (_, index) => group.join(`busy-${index}`)));
    const dead: string[] = [];
    const watch = async (): Promise<void> => {
      for await (const { path, status } of watchAlive(observer, "/workers", { mode: "children", graceMs: 500 }))
        if (status === "dead") dead.push(path);
    };
    void watch();
    await world.run("1s");

    await leaver.close();
    const endAt = performance.now() + 900;
    for (let load = 0; performance.now() < endAt; load++)
      await Promise.all([others[load % others.length]?.set(String(load)), world.run(3)]);
    expect(dead).toEqual([leaver.path]);
  }));
