import { type Client, connect } from "@quorate/core";
import { markdownTable } from "markdown-table";
import { formatFigure, measure, median, medianOf, type Sample } from "../measure.ts";
import { entryOf } from "./entry.ts";
import type { Host } from "./host.ts";
import { HostPool, type LibraryName, nodeHost } from "./hosts.ts";
import type { Scenario } from "./scenarios.ts";
import { formatJitShare, warmRounds, warmUpClient, warmUpScenario } from "./warm-up.ts";

export interface Result {
  readonly scenario: string;
  readonly library: LibraryName;
  readonly median: Sample;
  readonly samples: readonly Sample[];
  readonly floor: Floor;
}

/** The median times of plain requests to the first ZooKeeper server, through the scenario's proxy if it has one. */
interface Floor {
  readonly roundTripMs: number;
  readonly createAndDeleteMs: number;
}

export interface CompareOptions {
  /** The addresses, assigned to the clients round-robin. */
  readonly servers: string;
  readonly rounds: number;
  /** Multiplies the length of the warm-up. Default: 1. */
  readonly warmUp?: number;
  /** The znode below which all scenarios run. */
  readonly base: string;
  /** Selects the libraries that Quorate is compared with. Default: all of each scenario. */
  readonly isCompared?: (library: LibraryName) => boolean;
  /** The addresses for libraries that do not use `servers`. */
  readonly serversOf?: Readonly<Partial<Record<LibraryName, string>>>;
}

/**
 * Runs every scenario on every host, in alternating rounds. The scenarios share each library's process, because a new
 * JVM takes longer to warm up than a scenario takes to run.
 */
export async function compare(scenarios: readonly Scenario[], options: CompareOptions): Promise<Result[]> {
  await using client = await connect(options.servers);
  await using shared = new HostPool();
  await using proxies = new DelayProxies(options.servers);
  const results: Result[] = [];
  for (const scenario of scenarios) {
    const start = performance.now();
    // A host keeps its consumer processes until it exits.
    await using own = scenario.command === "distributed" ? new HostPool() : undefined;
    const compared = await compareOne(
      scenario,
      options,
      client,
      own ?? shared,
      await proxies.addresses(scenario.delayMs),
    );
    // Prints early results, because the remaining scenarios take minutes.
    console.warn(`${resultTable(compared)}\n${((performance.now() - start) / 1000).toFixed(0)} s\n`);
    results.push(...compared);
  }
  if (results.length > 0) await client.delete(options.base, { recursive: true });
  return results;
}

/** One process for each delay. They outlive a scenario, because the hosts keep their sessions. */
class DelayProxies implements AsyncDisposable {
  readonly #servers: string;
  readonly #hosts = new Map<number, Host>();

  constructor(servers: string) {
    this.#servers = servers;
  }

  async addresses(delayMs: number | undefined): Promise<string> {
    if (delayMs === undefined) return this.#servers;
    const host = this.#hosts.get(delayMs) ?? nodeHost("delay-proxy", "delay-proxy.ts");
    this.#hosts.set(delayMs, host);
    return (await host.ask<{ servers: string }>("delay", this.#servers, delayMs)).servers;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#hosts.values()].map((host) => host[Symbol.asyncDispose]()));
  }
}

async function measureFloor(servers: string, base: string): Promise<Floor> {
  await using client = await connect(servers.split(",")[0] ?? servers);
  const path = `${base}/floor`;
  const writes = await measure(100, 1, async () => {
    await client.create(path, null, { mode: "ephemeral" });
    await client.delete(path);
  });
  const reads = await measure(100, 1, () => client.exists(base));
  return { roundTripMs: reads.p50Us / 1000, createAndDeleteMs: writes.p50Us / 1000 };
}

async function compareOne(
  {
    name,
    command,
    numbers,
    numbersOf,
    rivals = ["curator", "kazoo"],
    hasFloor,
    warmUpRounds,
    instances = 0,
    lockDirectories = 0,
  }: Scenario,
  { servers, rounds, base, warmUp = 1, isCompared = () => true, serversOf }: CompareOptions,
  client: Client,
  pool: HostPool,
  target: string,
): Promise<Result[]> {
  const others = [...rivals, ...(hasFloor ? (["bare socket"] as const) : [])];
  const hosts = await pool.get(["quorate", ...others.filter(isCompared)], (host) =>
    warmUpClient(host, servers, base, warmUp),
  );
  const directoryOf = (host: Host): string => `${base}/${`${host.name} ${name}`.replaceAll(/\W+/g, "-")}`;
  let runs = 0;
  const run = async (host: Host<LibraryName>): Promise<Sample> => {
    const measureIn = (directory: string): Promise<Sample> =>
      host.measure(command, serversOf?.[host.name] ?? target, directory, numbersOf?.[host.name] ?? numbers);
    if (lockDirectories !== "new") return measureIn(directoryOf(host));
    // A sibling, because the cost of a new directory grows with its depth.
    const { path } = await client.create(`${directoryOf(host)}-${runs++}`);
    const sample = await measureIn(path);
    // Otherwise Quorate or the servers would delete the empty containers during another library's round.
    await client.delete(path, { recursive: true });
    return sample;
  };
  for (const directory of hosts.map(directoryOf)) {
    await client.create(`${directory}/orders`, null, { parents: true });
    await measure(instances, 100, (index) => client.create(`${directory}/orders/${index}`, entryOf(index)));
    if (lockDirectories !== "new")
      await measure(lockDirectories, 100, (index) => client.create(`${directory}/lock-${index}`));
  }
  // Consumer processes start cold.
  const factor = command === "distributed" ? 15 * warmUp : warmUp;
  for (const host of hosts) await warmUpScenario(() => run(host), factor, warmUpRounds);
  const samples = await warmRounds(
    hosts.map((host) => () => run(host)),
    rounds,
    warmUp,
  );
  const floor = await measureFloor(target, base);
  return hosts.map((host, index) => {
    const own = samples[index] ?? [];
    return { scenario: name, library: host.name, samples: own, median: medianOf(own), floor };
  });
}

export interface Verdict {
  readonly scenario: string;
  readonly targetRatio: number;
  readonly measured: number;
  readonly isMet: boolean;
}

export function verdictsOf(scenarios: readonly Scenario[], results: readonly Result[]): Verdict[] {
  return scenarios.flatMap(({ name, targetRatio }) => {
    const rateOf = (library: LibraryName): number | undefined =>
      results.find((result) => result.scenario === name && result.library === library)?.median.opsPerSecond;
    const [ours, theirs] = [rateOf("quorate"), rateOf("curator")];
    if (targetRatio === undefined || ours === undefined || theirs === undefined) return [];
    const measured = ours / theirs;
    return [{ scenario: name, targetRatio, measured, isMet: measured >= targetRatio }];
  });
}

function formatCommits(samples: readonly Sample[]): string {
  const commits = samples.flatMap(({ commitsPerOp }) => commitsPerOp ?? []);
  return commits.length === 0 ? "" : median(commits).toFixed(2);
}

/** The spread of the rounds, and the conditions under which they ran. */
function conditionsOf({ library, samples, floor }: Result): string[] {
  const rates = samples.map(({ opsPerSecond }) => opsPerSecond);
  return [
    `${formatFigure(Math.min(...rates))} to ${formatFigure(Math.max(...rates))}`,
    formatJitShare(samples),
    ...[floor.roundTripMs, floor.createAndDeleteMs].map((ms) => (library === "quorate" ? formatFigure(ms) : "")),
  ];
}

export function resultTable(results: readonly Result[]): string {
  const rows = results.map((row) => {
    const { scenario, library, samples } = row;
    const ours = results.find((result) => result.scenario === scenario && result.library === "quorate")?.median;
    const ratio = (figure: "opsPerSecond" | "p50Us" | "cpuUsPerOp"): string =>
      ours === undefined || library === "quorate" ? "" : (ours[figure] / row.median[figure]).toFixed(2);
    const { opsPerSecond, p50Us, p99Us, cpuUsPerOp } = row.median;
    const figures = [
      formatFigure(opsPerSecond),
      formatFigure(p50Us / 1000),
      formatFigure(p99Us / 1000),
      formatFigure(cpuUsPerOp),
      formatCommits(samples),
    ];
    return [
      scenario,
      library,
      ...figures,
      ratio("opsPerSecond"),
      ratio("p50Us"),
      ratio("cpuUsPerOp"),
      ...conditionsOf(row),
    ];
  });
  const head = ["Scenario", "Client", "Operations/s", "p50 ms", "p99 ms", "CPU µs", "Commits"];
  const ratios = ["Quorate's rate / this", "Quorate's p50 / this", "Quorate's CPU / this"];
  const conditions = ["Rates of the rounds", "JIT busy", "Round trip ms", "Create and delete ms"];
  const align = ["l", "l", ...Array.from({ length: 12 }, () => "r")];
  return markdownTable([[...head, ...ratios, ...conditions], ...rows], { align });
}

export function verdictTable(verdicts: readonly Verdict[]): string {
  const rows = verdicts.map(({ scenario, targetRatio, measured, isMet }) => [
    scenario,
    targetRatio.toFixed(1),
    measured.toFixed(2),
    isMet ? "yes" : "no",
  ]);
  const head = ["Quorate's rate / Curator's", "Target", "Measured", "Met"];
  return markdownTable([head, ...rows], { align: ["l", "r", "r", "l"] });
}
