import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { describe, expect, inject, it } from "vitest";
import { startHosts } from "../bench/recipes/hosts.ts";
import { type Scenario, scenarios } from "../bench/recipes/scenarios.ts";
import { ownPath } from "../support/servers/own-path.ts";

const few: Readonly<Record<Scenario["command"], readonly number[]>> = {
  cycles: [2, 2, 4, 8],
  backlog: [3, 50, 1],
  permits: [2, 2, 4, 8, 1],
  http: [2, 8, 8],
  handOvers: [3],
  views: [2, 0],
  arrivals: [2],
  fanOut: [3, 2],
  increments: [2, 4, 8],
  queued: [2, 2, 4, 8, 1],
  distributed: [2, 1, 4, 8, 2, 1],
  drained: [2, 8, 1],
};

/** The commands that the bare-socket host also implements. */
const withFloor = new Set(scenarios.filter(({ hasFloor }) => hasFloor).map(({ command }): string => command));

/** The hosts that implement `drained`, which is the only command of the hand-made host. */
const drainers = new Set(["quorate", "hand-made"]);

// Runs a few operations of each command, so that the benchmarks keep working. `npm run bench:recipes` does the
// measuring.
describe("benchmark hosts", () => {
  it("each host runs every benchmark command", async () => {
    const { connectString } = inject("zookeeper");
    await using client = await connect(connectString);
    const base = await ownPath(client);
    await using hosts = await startHosts();
    for (const host of hosts.all) {
      const directory = `${base}/${host.name.replace(" ", "-")}`;
      await client.create(`${directory}/orders`, null, { parents: true });
      for (const [command, numbers] of Object.entries(few)) {
        if (host.name === "bare socket" && !withFloor.has(command)) continue;
        if (command === "drained" ? !drainers.has(host.name) : host.name === "hand-made") continue;
        if (["distributed", "backlog", "permits"].includes(command) && host.name === "kazoo") continue;
        if (command === "http" && (host.name === "curator" || host.name === "kazoo")) continue;
        const sample = await host.measure(command, connectString, directory, numbers);
        expect(sample.opsPerSecond).toBeGreaterThan(0);
      }
    }
  });

  it("the HTTP scenario counts two commits for each lock if one connection uses existing keys", async () => {
    // The count would include other tests' writes to a shared server.
    await using server = await EmbeddedServer.start();
    await using client = await connect(server.connectString);
    await client.create("/orders/lock-0", null, { parents: true });
    await using hosts = await startHosts(["quorate", "bare socket"]);
    for (const host of hosts.all) {
      const { commitsPerOp } = await host.measure("http", server.connectString, "/orders", [1, 1, 8]);
      expect(commitsPerOp).toBe(2);
    }
  });
});
