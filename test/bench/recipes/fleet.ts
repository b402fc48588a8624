/** Counts the traffic of processes that watch a large directory, with a proxy between them and one server. */
import { randomUUID } from "node:crypto";
import { type Client, connect } from "@quorate/core";
import { FaultProxy } from "@quorate/testing";
import { markdownTable } from "markdown-table";
import { formatFigure, measure, median } from "../measure.ts";
import { entryOf } from "./entry.ts";
import { type LibraryName, startHosts } from "./hosts.ts";
import { pause } from "./quorate-clients.ts";

interface View {
  readonly name: string;
  readonly library: LibraryName;
  /** The host's command that starts a watcher. */
  readonly command: string;
  /** Whether the command can also add an entry for its process, as the rolling restart requires. */
  readonly canJoin?: true;
  /** The most entries that the view shows. */
  readonly maxSize?: number;
}

const views: readonly View[] = [
  { name: "CuratorCache", library: "curator", command: "cache", canJoin: true },
  { name: "discover()", library: "quorate", command: "discover", canJoin: true },
  { name: "Group.watch()", library: "quorate", command: "watchGroup", canJoin: true },
  { name: "watchAlive()", library: "quorate", command: "watchAlive" },
  { name: "observe()", library: "quorate", command: "observe", maxSize: 1 },
];

const idleMs = 30_000;
/** A view has finished reading when it has sent no request for this time. */
const quietMs = 1_000;
const repetitions = 5;
const restartedProcesses = 200;

interface Traffic {
  /** Excludes pings. */
  readonly requests: number;
  /** Both directions, with handshakes, pings and watch events. */
  readonly bytes: number;
}

export interface FleetTraffic extends Traffic {
  readonly scenario: string;
  readonly view: string;
}

/** The watchers of one view: one host, whose sessions all pass through one proxy. */
interface Watchers extends AsyncDisposable {
  readonly view: View;
  readonly proxy: FaultProxy;
  start(index: number, options: { readonly isMember: boolean }): Promise<unknown>;
  stop(index: number): Promise<unknown>;
  /** Waits until every watcher has this many entries. */
  awaitSize(entries: number): Promise<void>;
}

/** Returns undefined if the view's library is not installed. */
async function openWatchers(view: View, server: string, path: string): Promise<Watchers | undefined> {
  const [host] = (await startHosts([view.library])).all;
  if (host === undefined) return undefined;
  const { hostname, port } = new URL(`tcp://${server}`);
  const proxy = await FaultProxy.listen({ target: { host: hostname, port: Number(port) } });
  const ask = <Result extends object>(command: string, ...numbers: number[]): Promise<Result> =>
    host.ask(command, proxy.connectString, path, ...numbers);
  return {
    view,
    proxy,
    start: (index, { isMember }) => ask(view.command, index, Number(isMember)),
    stop: (index) => ask("stopWatcher", index),
    awaitSize: (entries) =>
      until(`${view.name} has ${entries} entries`, async () => {
        const { sizes } = await ask<{ sizes: number[] }>("viewSizes");
        return sizes.every((size) => size === Math.min(entries, view.maxSize ?? entries));
      }),
    async [Symbol.asyncDispose]() {
      await host[Symbol.asyncDispose]();
      await proxy.close();
    },
  };
}

async function until(condition: string, isMet: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = performance.now() + 120_000;
  while (!(await isMet())) {
    if (performance.now() > deadline) throw new Error(`timed out waiting until ${condition}`);
    await pause(10);
  }
}

async function settle({ proxy, awaitSize }: Watchers, entries: number): Promise<void> {
  await awaitSize(entries);
  for (let seen = -1; seen !== proxy.stats().requests; await pause(quietMs)) seen = proxy.stats().requests;
}

/** Returns a function that returns the traffic since this call. */
function startCounting({ proxy }: Watchers): () => Traffic {
  const before = proxy.stats();
  return () => {
    const { requests, requestBytes, replyBytes } = proxy.stats();
    const bytes = requestBytes + replyBytes - before.requestBytes - before.replyBytes;
    return { requests: requests - before.requests, bytes };
  };
}

interface Sampling {
  /** Default 1. */
  readonly times?: number;
  /** Runs before each sample, and is not counted. */
  readonly prepare?: () => Promise<unknown>;
  /** Default: the median. */
  readonly summarize?: (values: readonly number[]) => number;
}

/** One watcher for each view, all on the same directory. Its entries are both service instances and latch contenders. */
async function countOneWatcher(chosen: readonly View[], client: Client, server: string, path: string, entries: number) {
  const add = (index: number): Promise<unknown> =>
    client.create(`${path}/_c_${randomUUID()}-latch-${String(index).padStart(10, "0")}`, entryOf(index));
  await client.create(path, null, { parents: true });
  await measure(entries, 100, add);
  const all = (await Promise.all(chosen.map((view) => openWatchers(view, server, path)))).filter((one) => !!one);
  const results: FleetTraffic[] = [];
  let size = entries;
  const settleAll = (): Promise<unknown> => Promise.all(all.map((watchers) => settle(watchers, size)));
  const join = (): Promise<unknown> => add(size++);
  const reconnectAll = (): Promise<unknown> => Promise.all(all.map(reconnect));
  const count = async (event: string, cause: () => Promise<unknown>, sampling: Sampling = {}): Promise<void> => {
    const { times = 1, prepare, summarize = median } = sampling;
    const samples: Traffic[][] = [];
    while (samples.length < times) {
      await prepare?.().then(settleAll);
      const counters = all.map(startCounting);
      await cause();
      await settleAll();
      samples.push(counters.map((counter) => counter()));
    }
    for (const [index, { view }] of all.entries()) {
      const of = (figure: keyof Traffic): number => summarize(samples.map((sample) => sample[index]?.[figure] ?? 0));
      const scenario = `${formatFigure(entries)} entries: ${event}`;
      results.push({ scenario, view: view.name, requests: of("requests"), bytes: of("bytes") });
    }
  };
  try {
    await count("the first load", () => Promise.all(all.map(({ start }) => start(0, { isMember: false }))));
    await count(`idle for ${idleMs / 1000} s`, () => pause(idleMs - quietMs));
    // The minimum excludes the polls and pings that coincide with a join.
    await count("one process joins", join, { times: repetitions, summarize: (values) => Math.min(...values) });
    // Curator reads every entry twice if the child list has changed since it last read the directory.
    await count("a reconnect after a join", reconnectAll, { times: repetitions, prepare: join });
    await count("a reconnect, no change", reconnectAll, { times: repetitions });
    return results;
  } finally {
    await Promise.all(all.map((watchers) => watchers[Symbol.asyncDispose]()));
  }
}

async function reconnect({ proxy, view }: Watchers): Promise<void> {
  const { requests } = proxy.stats();
  proxy.cut();
  await until(`${view.name} has reconnected`, () => proxy.stats().requests > requests);
}

/** Replaces each process in turn. All others see it leave before its successor starts, so no events are merged. */
async function countRollingRestart(view: View, server: string, path: string): Promise<FleetTraffic[]> {
  await using watchers = await openWatchers(view, server, path);
  if (watchers === undefined) return [];
  const indexes = Array.from({ length: restartedProcesses }, (_, index) => index);
  for (const index of indexes) await watchers.start(index, { isMember: true });
  await watchers.awaitSize(restartedProcesses);
  const counter = startCounting(watchers);
  for (const index of indexes) {
    await watchers.stop(index);
    await watchers.awaitSize(restartedProcesses - 1);
    await watchers.start(index, { isMember: true });
    await watchers.awaitSize(restartedProcesses);
  }
  return [{ scenario: `a rolling restart of ${restartedProcesses} processes`, view: view.name, ...counter() }];
}

export const fleetScenarios = ["fleet, 1,000 entries", "fleet, 10,000 entries", "fleet, rolling restart"] as const;

export async function countFleetTraffic({
  server,
  base,
  isChosen,
  isCompared,
}: {
  readonly server: string;
  readonly base: string;
  readonly isChosen: (scenario: (typeof fleetScenarios)[number]) => boolean;
  readonly isCompared: (library: LibraryName) => boolean;
}): Promise<FleetTraffic[]> {
  if (!fleetScenarios.some(isChosen)) return [];
  await using client = await connect(server, { sessionTimeoutMs: 30_000 });
  const chosen = views.filter(({ library }) => isCompared(library));
  const results: FleetTraffic[] = [];
  for (const [scenario, entries] of [
    ["fleet, 1,000 entries", 1_000],
    ["fleet, 10,000 entries", 10_000],
  ] as const) {
    if (!isChosen(scenario)) continue;
    results.push(...(await countOneWatcher(chosen, client, server, `${base}/${entries}/orders`, entries)));
  }
  if (isChosen("fleet, rolling restart")) {
    for (const [index, view] of chosen.entries()) {
      if (view.canJoin) results.push(...(await countRollingRestart(view, server, `${base}/${index}/orders`)));
    }
  }
  await client.delete(base, { recursive: true });
  return results;
}

export function fleetTable(results: readonly FleetTraffic[]): string {
  const distinct = (key: "scenario" | "view"): string[] => [...new Set(results.map((result) => result[key]))];
  const names = distinct("view");
  const rows = distinct("scenario").map((scenario) => [
    scenario,
    ...names.map((name) => {
      const found = results.find((result) => result.scenario === scenario && result.view === name);
      return found && `${found.requests.toLocaleString("en-US")} / ${formatFigure(found.bytes / 1000)}`;
    }),
  ]);
  return markdownTable([["Requests / kB", ...names], ...rows], { align: ["l", ...names.map(() => "r")] });
}
