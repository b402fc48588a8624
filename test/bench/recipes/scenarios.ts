import type { LibraryName } from "./hosts.ts";

/** A scenario, which every host runs in the same way. */
export interface Scenario {
  readonly name: string;
  readonly command:
    | "cycles"
    | "backlog"
    | "permits"
    | "http"
    | "handOvers"
    | "views"
    | "arrivals"
    | "fanOut"
    | "increments"
    | "queued"
    | "distributed"
    | "drained";
  readonly numbers: readonly number[];
  /** Overrides `numbers`, so that a much slower library runs fewer operations. */
  readonly numbersOf?: Readonly<Partial<Record<LibraryName, readonly number[]>>>;
  /** The libraries that Quorate is compared with. Default: Curator and kazoo. */
  readonly rivals?: readonly LibraryName[];
  /** The number of registered instances. */
  readonly instances?: number;
  /**
   * For many locks: the number of directories that exist as persistent znodes, or "new" if each round has new paths.
   * Without it, a round's rate would depend on how many containers were deleted since the previous round.
   */
  readonly lockDirectories?: number | "new";
  /** The minimum number of rounds in the warm-up, for a scenario that is not steady after the usual time. */
  readonly warmUpRounds?: number;
  /** The latency that a proxy adds to each round trip. */
  readonly delayMs?: number;
  /** Whether a bare socket also runs the scenario, as a lower bound for any client. */
  readonly hasFloor?: true;
  /** The target for Quorate's rate, as a multiple of Curator's. */
  readonly targetRatio?: number;
}

interface Cycles {
  readonly clients: number;
  readonly locks: number;
  readonly inFlight: number;
  readonly count: number;
  /** Quorate's option `handOffs`, or 0 for none. The other libraries have no equivalent. */
  readonly handOffs?: number;
}

function cycles({ clients, locks, inFlight, count, handOffs = 0 }: Cycles): Pick<Scenario, "command" | "numbers"> {
  return { command: "cycles", numbers: [clients, locks, inFlight, count, handOffs] };
}

/**
 * 100 sessions wait 3 s for a held mutex, and then each takes it once. Only the handovers are timed. A warm connection
 * has used that mutex before.
 */
function backlog(connections: "new" | "warm"): Scenario {
  const numbers = [100, 3000, connections === "warm" ? 1 : 0];
  return { name: `lock, 100 waiters, ${connections} connections`, command: "backlog", numbers, rivals: ["curator"] };
}

/** 40 callers on 10 clients each hold one of 100 permits for 50 ms, so a permit is always free. */
function permits(count: number): Pick<Scenario, "command" | "numbers"> {
  return { command: "permits", numbers: [10, 100, 40, count, 50] };
}

interface Increments {
  readonly sessions: number;
  readonly callers: number;
  readonly count: number;
}

function increments({ sessions, callers, count }: Increments): Pick<Scenario, "command" | "numbers"> {
  return { command: "increments", numbers: [sessions, callers, count] };
}

interface Queued {
  readonly producers: number;
  readonly consumers: number;
  readonly inFlight: number;
  readonly count: number;
  /** Whether the other libraries also lease their items. Quorate always does. */
  readonly isLeased: boolean;
}

/** In Node.js, the CPU time for each item falls by 40% over the first 4,000 items. */
const warmUpItems = 8000;

function queued({ producers, consumers, inFlight, count, isLeased }: Queued): Omit<Scenario, "name"> {
  const numbers = [producers, consumers, inFlight, count, isLeased ? 1 : 0];
  return { command: "queued", numbers, warmUpRounds: warmUpItems / count };
}

/** The numbers of `distributed` for 4 producers and 4 consumer processes, with 400 leased items in flight. */
function contended(count: number, concurrency: number, usesRun = 0): number[] {
  return [4, 4, 400, count, concurrency, usesRun];
}

function concurrentConsumers(api: "run()" | "consume() loops"): Scenario[] {
  const usesRun = api === "run()" ? 1 : 0;
  return [
    {
      name: `queue, backlog, 50 concurrent, ${api}`,
      command: "drained",
      numbers: [50, 2000, usesRun],
      rivals: ["hand-made"],
    },
    {
      name: `queue, 4 producers, 4 consumer processes, 50 concurrent, ${api}`,
      command: "distributed",
      numbers: contended(3000, 50, usesRun),
      // By default, Curator's consumer processes one item at a time.
      numbersOf: { curator: contended(400, 1) },
      rivals: ["curator"],
    },
  ];
}

/** An HTTP server's handler holds the mutex of the request's key: one of 1,000 existing keys, or a new one. */
function httpHandlers(connections: number, count: number): Scenario[] {
  const keys = 1000;
  const name = `lock in an HTTP handler, ${connections} ${connections === 1 ? "connection" : "connections"}`;
  const common = { command: "http", rivals: [], hasFloor: true } as const;
  return [
    { ...common, name: `${name}, existing keys`, numbers: [connections, keys, count, 0], lockDirectories: keys },
    { ...common, name: `${name}, 5% new keys`, numbers: [connections, keys, count, 5], lockDirectories: keys },
    { ...common, name: `${name}, new keys`, numbers: [connections, keys, count, 100], lockDirectories: "new" },
  ];
}

function durable(name: string, load: Cycles): Scenario {
  // etcd3 needs three writes for each attempt, so it runs fewer operations.
  const numbersOf = { etcd3: cycles({ ...load, count: load.count / 2 }).numbers };
  return { name: `fsync, ${name}`, ...cycles(load), numbersOf, rivals: ["redlock", "etcd3", "pg"] };
}

const manyLocks: Cycles = { clients: 1, locks: 1000, inFlight: 100, count: 1000 };

/** These run on the servers of `durable-servers.ts`. */
export const durableScenarios: readonly Scenario[] = [
  durable("lock, 1 client", { clients: 1, locks: 1, inFlight: 1, count: 300 }),
  durable("lock, 10 clients contending", { clients: 10, locks: 1, inFlight: 10, count: 200 }),
  { ...durable("1,000 locks, 1 client, 100 in flight", manyLocks), lockDirectories: manyLocks.locks },
  { ...durable("1,000 new locks, 1 client, 100 in flight", manyLocks), lockDirectories: "new" },
];

/** The scenario on loopback, and with a round trip that is 2 ms longer. */
function nearAndFar(near: Scenario, far?: Partial<Scenario>): Scenario[] {
  return [near, { ...near, name: `${near.name}, 2 ms away`, delayMs: 2, ...far }];
}

export const scenarios: readonly Scenario[] = [
  ...nearAndFar(
    {
      name: "lock, 1 client",
      ...cycles({ clients: 1, locks: 1, inFlight: 1, count: 300 }),
      hasFloor: true,
    },
    {
      ...cycles({ clients: 1, locks: 1, inFlight: 1, count: 100 }),
      targetRatio: 1.2,
    },
  ),
  ...nearAndFar(
    {
      name: "lock, 10 clients contending",
      ...cycles({ clients: 10, locks: 1, inFlight: 10, count: 400 }),
    },
    {
      ...cycles({ clients: 10, locks: 1, inFlight: 10, count: 250 }),
      targetRatio: 1.2,
    },
  ),
  ...nearAndFar(backlog("new")),
  ...nearAndFar(backlog("warm")),
  ...nearAndFar(
    {
      name: "semaphore, 40 callers, 100 permits",
      ...permits(400),
      rivals: ["curator"],
    },
    { ...permits(200), targetRatio: 4 },
  ),
  ...nearAndFar({
    name: "lock, 1 client, 50 tasks",
    ...cycles({ clients: 1, locks: 1, inFlight: 50, count: 300 }),
  }),
  ...nearAndFar({
    name: "lock, 1 client, 50 tasks, with hand-offs",
    ...cycles({ clients: 1, locks: 1, inFlight: 50, count: 300, handOffs: 32 }),
    numbersOf: { curator: cycles({ clients: 1, locks: 1, inFlight: 50, count: 150 }).numbers },
  }),
  ...nearAndFar({
    name: "1,000 locks, 1 client, 100 in flight",
    ...cycles(manyLocks),
    lockDirectories: manyLocks.locks,
  }),
  ...nearAndFar({
    name: "1,000 new locks, 1 client, 100 in flight",
    ...cycles(manyLocks),
    lockDirectories: "new",
  }),
  ...httpHandlers(1, 500),
  ...httpHandlers(64, 5000),
  {
    name: "latch, resign to next term",
    command: "handOvers",
    numbers: [80],
    hasFloor: true,
  },
  {
    name: "2,000 instances, full view",
    command: "views",
    numbers: [5, 2000],
    instances: 2000,
  },
  {
    name: "2,000 instances, new instance seen",
    command: "arrivals",
    numbers: [50],
    instances: 2000,
    hasFloor: true,
  },
  {
    name: "200 sessions, one znode set",
    command: "fanOut",
    numbers: [200, 20],
  },
  {
    name: "counter, 1 client",
    ...increments({ sessions: 1, callers: 1, count: 1000 }),
  },
  {
    name: "counter, 10 clients contending",
    ...increments({ sessions: 10, callers: 10, count: 500 }),
  },
  {
    name: "counter, 1 client, 100 callers",
    ...increments({ sessions: 1, callers: 100, count: 2000 }),
    numbersOf: { curator: increments({ sessions: 1, callers: 100, count: 400 }).numbers },
  },
  {
    name: "queue, 1 item at a time",
    ...queued({ producers: 1, consumers: 1, inFlight: 1, count: 150, isLeased: true }),
  },
  {
    name: "queue, 1 producer, 1 consumer, 100 items",
    ...queued({ producers: 1, consumers: 1, inFlight: 100, count: 1000, isLeased: true }),
  },
  {
    name: "queue, 4 producers, 4 consumers, 100 items",
    ...queued({ producers: 4, consumers: 4, inFlight: 100, count: 1000, isLeased: true }),
  },
  {
    name: "queue, 4 and 4, theirs at most once",
    ...queued({ producers: 4, consumers: 4, inFlight: 100, count: 1000, isLeased: false }),
  },
  ...concurrentConsumers("run()"),
  ...concurrentConsumers("consume() loops"),
  {
    name: "queue, 4 producers, 4 consumer processes, 50 concurrent, theirs too",
    command: "distributed",
    numbers: contended(3000, 50, 1),
    numbersOf: { curator: contended(600, 50) },
    rivals: ["curator"],
  },
];
