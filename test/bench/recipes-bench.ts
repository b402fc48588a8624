/**
 * Compares the recipes with Curator's and kazoo's on one ensemble of three servers, in alternating rounds. Also
 * measures round trips, locks under overload, 10,000 waiters, shards with 200 members, the traffic of a fleet's
 * watchers, and failover after a crash. The scenarios named "fsync" compare the lock with Redlock, etcd3 and
 * PostgreSQL's advisory locks. Prints tables and writes recipes-bench.json. Needs Docker or a local ZooKeeper. The
 * other libraries are skipped without a JDK and Debian's libcurator-recipes-java, python3-kazoo, redis-server,
 * etcd-server and postgresql. `QUORATE_CONNECT` selects a running ensemble, whose servers are assigned to the clients
 * round-robin. "fsync" and "failover" always start their own servers.
 *
 * Each library warms up with each scenario. Quorate and Curator first take 30,000 locks, and rounds repeat until the JVM
 * compiles for at most 5% of the median round. The report checks three targets at 2 ms: 1.2 times Curator's rate for a
 * mutex with one client and with ten, and 4 times for the semaphore.
 *
 * The scenarios named "HTTP" compare a mutex in an HTTP handler with a bare socket, which knows the existing directories
 * and sends the writes of all waiting handlers in one transaction. In the same round trip, one `multiRead` lists their
 * directories, which needs ZooKeeper 3.6. Another process sends the HTTP requests, one at a time on
 * each connection: 500 in a round on 1 connection, or 5,000 on 64. Each round has a new client, whose first 256 new
 * directories each need their own commit. Its time includes `close()`, which deletes the unused directories. Commits are
 * counted from the servers' zxids, so no other client may write to the ensemble. They include failed writes and those
 * deletions, and one more for each directory that remains.
 *
 * By default, only the short comparisons and "round trips" run. `--all` runs everything. `--only` selects from
 * everything, by a whole name or a part of one. `--warm-up` multiplies the length of the warm-up: raise it if a table
 * says "not warm".
 *
 *     npm run bench:recipes [-- --rounds 7] [--warm-up 1] [--all] [--only <name>]... [--without <library>]...
 */
import { writeFile } from "node:fs/promises";
import { env } from "node:process";
import { parseArgs } from "node:util";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { compare, type Result, resultTable, verdictsOf, verdictTable } from "./recipes/compare.ts";
import { DurableServers } from "./recipes/durable-servers.ts";
import { failoverTable, measureFailover } from "./recipes/failover.ts";
import { countFleetTraffic, fleetScenarios, fleetTable } from "./recipes/fleet.ts";
import type { LibraryName } from "./recipes/hosts.ts";
import { instanceTable, measureInstances } from "./recipes/instances.ts";
import { measureOverload, overloadTable } from "./recipes/overload.ts";
import { countRoundTrips, roundTripTable } from "./recipes/round-trips.ts";
import { durableScenarios, scenarios } from "./recipes/scenarios.ts";
import { measureShards, shardTable } from "./recipes/shards.ts";
import { lineGrowthTable, measureWaitQueueGrowth } from "./recipes/wait-queue-growth.ts";
import { measureWaiters, waiterTable } from "./recipes/waiters.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "7" },
    "warm-up": { type: "string", default: "1" },
    all: { type: "boolean", default: false },
    only: { type: "string", multiple: true },
    without: { type: "string", multiple: true, default: [] },
  },
});
const rounds = Number(values.rounds);
if (!Number.isInteger(rounds) || rounds < 1)
  throw new Error(`--rounds must be a positive integer, got ${values.rounds}`);
const warmUp = Number(values["warm-up"]);
if (!(warmUp >= 0)) throw new Error(`--warm-up must be a number of at least 0, got ${values["warm-up"]}`);
const short = scenarios.filter(({ command }) => command !== "distributed").map(({ name }) => name);
const selection = values.only ?? (values.all ? [""] : [...short, "round trips"]);
const base = `/recipes-bench-${process.pid}`;
const isWhole = (only: string): boolean => scenarios.some(({ name }) => name === only);
const isChosen = (name: string): boolean =>
  selection.some((only) => (isWhole(only) ? name === only : name.includes(only)));
const isCompared = (library: LibraryName): boolean => !values.without.includes(library);
const chosen = scenarios.filter(({ name }) => isChosen(name));

async function measureOn(servers: string): Promise<object> {
  const [server = ""] = servers.split(",");
  const results = await compare(chosen, { servers, rounds, warmUp, base, isCompared });
  const verdicts = verdictsOf(chosen, results);
  if (results.length > 0) console.log(resultTable(results));
  if (verdicts.length > 0) console.log(`\n${verdictTable(verdicts)}`);
  const roundTrips = isChosen("round trips") ? await countRoundTrips(server, `${base}-counted`) : [];
  if (roundTrips.length > 0) console.log(`\n${roundTripTable(roundTrips)}`);
  const overload = isChosen("overload")
    ? await measureOverload({ servers, base: `${base}-overload`, warmUp, isCompared })
    : [];
  if (overload.length > 0) console.log(`\n${overloadTable(overload)}`);
  const waiters = isChosen("waiters") ? await measureWaiters(server, `${base}-waiters`, 10_000) : undefined;
  if (waiters !== undefined) console.log(`\n${waiterTable(waiters)}`);
  const lines = isChosen("waiters") ? await measureWaitQueueGrowth({ servers, base: `${base}-lines`, rounds }) : [];
  if (lines.length > 0) console.log(`\n${lineGrowthTable(lines)}`);
  const instances = isChosen("instances") ? await measureInstances(server, `${base}-instances`, 20_000) : undefined;
  if (instances !== undefined) console.log(`\n${instanceTable(instances)}`);
  const shards = isChosen("shards") ? await measureShards({ servers, base: `${base}-shards`, rounds, isCompared }) : [];
  if (shards.length > 0) console.log(`\n${shardTable(shards)}`);
  const fleet = await countFleetTraffic({ server, base: `${base}-fleet`, isChosen, isCompared });
  if (fleet.length > 0) console.log(`\n${fleetTable(fleet)}`);
  return { verdicts, results, roundTrips, overload, waiters, lines, instances, shards, fleet };
}

async function measureOnEnsemble(): Promise<object> {
  const others = ["round trips", "overload", "waiters", "instances", "shards", ...fleetScenarios];
  if (chosen.length === 0 && !others.some(isChosen)) return {};
  if (env["QUORATE_CONNECT"] !== undefined) return measureOn(env["QUORATE_CONNECT"]);
  await using ensemble = await startEnsemble({ nodes: 3, tickTimeMs: 2000 });
  const leader = await ensemble.leader();
  const servers = (await ensemble.directConnectString()).split(",");
  // The leader responds faster, so it has the same position in every run. The first client uses a follower.
  if (leader !== undefined) servers.push(...servers.splice(leader.id - 1, 1));
  console.warn(`Client i of every library connects to server i % 3 of ${servers.join(", ")}. The last is the leader.`);
  return await measureOn(servers.join(","));
}

async function compareDurable(): Promise<Result[]> {
  const durable = durableScenarios.filter(({ name }) => isChosen(name));
  if (durable.length === 0) return [];
  await using started = new DurableServers();
  const serversOf = await started.start();
  if (serversOf.quorate === undefined) return [];
  const isAvailable = (library: LibraryName): boolean => library in serversOf && isCompared(library);
  return await compare(durable, {
    servers: serversOf.quorate,
    serversOf,
    rounds,
    warmUp,
    base,
    isCompared: isAvailable,
  });
}

const measured = await measureOnEnsemble();
const durable = await compareDurable();
if (durable.length > 0) console.log(`\n${resultTable(durable)}`);
const failover = isChosen("failover") ? await measureFailover(rounds) : [];
if (failover.length > 0) console.log(`\n${failoverTable(failover)}`);
const report = { rounds, node: process.version, ...measured, durable, failover };
await writeFile("recipes-bench.json", JSON.stringify(report, undefined, 2));
