import { type Client, systemRandom } from "@quorate/core";
import {
  checkClient,
  defaultParticipantId,
  drainOf,
  forgetOldest,
  invalidArgument,
  isConnected,
  joinPath,
  retryIdempotent,
  ServerClock,
  validatePath,
} from "@quorate/core/internal";
import { type EphemeralNode, ignoreNoNode, keepAlive, readNewest } from "@quorate/core/recipe";
import { isClaimed, isEarly, isOnTime, noClaims, recordOf, rewind, wasClaimedEarly, withClaim } from "./claims.ts";
import { isRunning, runWrite, type ScheduleState, type StateValue, type StoredRun, stateAt } from "./state.ts";
import { instant, parseInstant } from "./wall-clock.ts";

/** The `RunCoordinator` interface of node-cron 4.6, which a `distributed` task consults before each run. */
export interface RunCoordinator {
  /**
   * Whether this process should execute the run with this key, `<task name>:<scheduled time>`. Only one process ever
   * gets `true`, however early or late the others call, because a claim does not expire.
   *
   * If the local clock is more than 60 seconds ahead of the server clock, the process logs a warning and yields to
   * processes with a correct clock. If there is none, it skips up to two runs and then executes the task early. Runs
   * that it executed early are not repeated at their real time. After `client.drain()`, the result is always false.
   *
   * @throws InvalidArgumentError if the key has another format; the errors of any write. node-cron then skips the run
   */
  shouldRun(key: string, ttlMs?: number): Promise<boolean>;
  /** Records that the run has ended. Retries transient errors until the client is closed. */
  onComplete(key: string): Promise<void>;
}

/** The number of claims that a process remembers for each task. */
const knownLimit = 1000;

/**
 * How many times a process whose clock is ahead yields after another process's last claim. A single unclaimed run may
 * only be a race with that process.
 */
const maxYields = 2;

/** The state that a process keeps in memory for one task. */
class Task {
  /** The scheduled times that are known to be claimed. They survive a deletion or restore of the stored state. */
  readonly #claimed = new Set<number>();
  #lastOnTime: number | undefined;
  #yields = 0;

  isClaimed(at: Date): boolean {
    return this.#claimed.has(at.getTime());
  }

  remember(at: Date): void {
    this.#claimed.add(at.getTime());
    forgetOldest(this.#claimed, knownLimit);
  }

  /** Whether a process with a correct clock still runs the task. If none does, an early run is better than no run. */
  shouldYield({ fires }: ScheduleState): boolean {
    const last = fires.findLast(isOnTime)?.at.getTime();
    if (last !== this.#lastOnTime) this.#yields = 0;
    this.#lastOnTime = last;
    return last !== undefined && this.#yields++ < maxYields;
  }
}

/**
 * Creates a coordinator for node-cron, so that only one process executes each run of a `distributed` task.
 *
 * A claim never expires, so node-cron's `distributedLease` has no effect.
 *
 * @param path the parent znode of the tasks. `<path>/<task name>/state` holds a task's recent runs, which
 *   `readSchedule()` reads
 * @throws InvalidArgumentError if the path is invalid
 */
export function runCoordinator(client: Client, path: string): RunCoordinator {
  checkClient(client, { op: "runCoordinator", path });
  validatePath(path, "runCoordinator");
  const by = defaultParticipantId();
  const clock = new ServerClock();
  const runs = new Map<string, { readonly state: StateValue; readonly node: EphemeralNode; untrack(): void }>();
  const drain = drainOf(client);
  const tasks = new Map<string, Task>();

  const claim = (state: StateValue, at: Date, run: string): Promise<boolean> =>
    state.change("shouldRun", {}, async (write, callOptions) => {
      const base = await readNewest(client, state.path, callOptions);
      const decoded = await state.read(base, "shouldRun");
      const now = clock.earliestMs;
      const found = decoded.kind === "value" ? decoded.value : noClaims;
      const value = rewind(found, now);
      if (isClaimed(value, at) || drain.signal.aborted) return false;
      const record: StoredRun = { at, by, startedAt: instant(now), outcome: "running", run };
      const { data } = await state.encode(withClaim(value, record, now), "shouldRun");
      const transaction = runWrite(client, state, { base, run, callOptions }, (bytes, version, writing) =>
        client.set(state.path, bytes, { ...writing, version }),
      );
      // A claim that was applied but given up would lose its run, so throttling does not end the wait. An outage does.
      const isAwaited = (): boolean => isConnected(client);
      if (!(await write(base, data, { transaction, isAwaited }))) return undefined;
      if (decoded.kind === "invalid") client.logger.warn(`replaced ${state.path}, which cannot be read`);
      if (value !== found) client.logger.warn(`${state.path} was ahead of the server time: a clock is or was wrong`);
      return true;
    });

  return {
    async shouldRun(key) {
      const { name, at } = parseKey(key);
      if (drain.signal.aborted) return false;
      const directory = joinPath(path, name);
      const state = stateAt(client, directory);
      const task = tasks.get(name) ?? new Task();
      tasks.set(name, task);
      const logPrefix = `schedule ${directory}: the run of ${at.toISOString()}`;
      // Most processes find the run already claimed, and need no write.
      const decoded = await state.read(await ignoreNoNode(client.get(state.path)), "shouldRun");
      const seen = decoded.kind === "value" ? decoded.value : noClaims;
      if (wasClaimedEarly(seen, at))
        client.logger.warn(`${logPrefix} has already started, early, on a machine with a wrong clock`);
      if (recordOf(seen, at) !== undefined) task.remember(at);
      if (task.isClaimed(at) || drain.signal.aborted) return false;
      const run = `run-${systemRandom.uuid()}`;
      // Create this znode before the claim: a reader that finds a run without its znode assumes that the process died.
      const node = await keepAlive(client, joinPath(directory, run), by);
      const { session } = client;
      const untrack = drain.track(`schedule ${directory}`);
      let isOurs = false;
      try {
        await clock.refresh(() => session.set(node.path, by));
        if (isEarly(at, clock.earliestMs)) {
          const aheadS = Math.round((at.getTime() - clock.earliestMs) / 1000);
          client.logger.warn(
            `${logPrefix} is ${aheadS} s ahead of the server time: the local clock or the server clock is wrong`,
          );
          if (task.shouldYield(seen)) return false;
        }
        isOurs = await claim(state, at, run);
        task.remember(at);
        return isOurs;
      } finally {
        if (isOurs) runs.set(key, { state, node, untrack });
        else await node.close().finally(untrack);
      }
    },

    async onComplete(key) {
      const own = runs.get(key);
      if (own === undefined) return;
      runs.delete(key);
      const { state, node, untrack } = own;
      try {
        const endedAt = instant(clock.earliestMs);
        await retryIdempotent(client, () => recordEnd(client, state, node.name, endedAt));
      } finally {
        await node.close().finally(untrack);
      }
    },
  };
}

/** Records the end of a run, if the state still has its record. */
function recordEnd(client: Client, state: StateValue, run: string, endedAt: Date): Promise<boolean> {
  const isOurs = (record: StoredRun): boolean => record.run === run && isRunning(record);
  return state.change("record", {}, async (write, callOptions) => {
    const base = await readNewest(client, state.path, callOptions);
    const decoded = await state.read(base, "record");
    if (decoded.kind !== "value" || !decoded.value.fires.some(isOurs)) return false;
    const fires = decoded.value.fires.map((record) =>
      isOurs(record) ? { ...record, outcome: "ended", endedAt } : record,
    );
    const { data } = await state.encode({ ...decoded.value, fires }, "record");
    return (await write(base, data, { isIdempotent: true })) && true;
  });
}

/** @throws InvalidArgumentError */
function parseKey(key: string): { readonly name: string; readonly at: Date } {
  const [, name, time] = /^(.+):(\d{4}-\d\d-\d\dT[\d:.]+Z)$/s.exec(key) ?? [];
  const at = parseInstant(time);
  if (name !== undefined && at !== undefined) return { name: encodeURIComponent(name), at };
  throw invalidArgument("key", "of the form <task name>:<scheduled time>", key, { op: "shouldRun" });
}
