import type { ChildrenCache, Client, Stat } from "@quorate/core";
import {
  type ContenderNode,
  clampDelay,
  DeletionWatch,
  describeValue,
  joinPath,
  type Notifier,
  onAbort,
  pause,
  routine,
  ServerClock,
  timers,
  waitUntilFirst,
} from "@quorate/core/internal";
import { retryInSession, retryTransient, sortContenders, type WaitQueue } from "@quorate/core/recipe";
import { admit, type Candidate } from "./admission.ts";
import { type Holder, readHolders } from "./holders.ts";
import { countOf, decodeMember, decodePlan, encodePlan, type Plan, type Reservation } from "./plan.ts";
import { needsTime, planWithReservations } from "./reservations.ts";
import type { ShardJob } from "./shard.ts";

/** The wait queue of the members. The first member is the planner, and the plan is stored as the directory's data. */
export function memberQueue(path: string): WaitQueue {
  return { directory: joinPath(path, "members"), marker: "member-" };
}

/**
 * How long the planner waits for further changes before it rebalances. Members often join and leave together, and every
 * member reads every plan.
 */
const debounceMs = 100;
const debounceMsPerMember = 2;

/**
 * Waits until this member is first in the wait queue, then keeps the plan up to date. The plan only says which member
 * tries to acquire a shard. The shard's own wait queue decides which member holds it.
 *
 * @param writeOwn writes this member's znode, whose `mtime` then shows the servers' time
 * @param replan notified when the plan may have changed
 * @throws the session's error, the signal's reason, or a permanent error
 */
export async function runPlanner(
  { client, path }: Pick<ShardJob, "client" | "path">,
  own: ContenderNode,
  writeOwn: () => Promise<Stat>,
  replan: Notifier,
  signal: AbortSignal,
): Promise<void> {
  const result = await waitUntilFirst(own, signal);
  if (result.kind === "evicted") return;
  result.watch?.stop();
  const { session, queue } = own;
  const retryOptions = { client, session, signal, action: `plan the shards of ${path}` };
  const open = (): Promise<ChildrenCache> =>
    client.cache(queue.directory, { mode: "children", unreadable: true, signal });
  await using members = await retryTransient(open, retryOptions);
  let failure: { readonly error: unknown } | undefined;
  const listen = async (): Promise<void> => {
    for await (const _ of members.changes()) replan.notify();
  };
  listen().catch((error: unknown) => {
    failure = { error };
    replan.notify();
  });
  onAbort(signal, () => replan.notify());
  const planner = new Planner(client, path, own, writeOwn);
  let watch: DeletionWatch | undefined;
  let timer: ReturnType<typeof timers.setTimeout> | undefined;
  const readMembers = async (): Promise<Candidate[]> => {
    await pause(debounceMs + debounceMsPerMember * members.size, signal);
    await members.settled();
    if (failure !== undefined) throw failure.error;
    return membersIn(members, queue);
  };
  // The outer retry is for conflicts, such as a plan that another client has overwritten.
  const plan = (): Promise<PlanResult> => retryInSession(session, () => planner.plan(readMembers), signal);
  try {
    for (; !signal.aborted; await replan.wait()) {
      const { blocker, validForMs } = await retryTransient(plan, retryOptions);
      watch?.stop();
      watch = blocker && new DeletionWatch(session, blocker.path, () => replan.notify());
      timers.clearTimeout(timer);
      if (validForMs !== undefined) timer = timers.setTimeout(() => replan.notify(), clampDelay(validForMs));
    }
  } finally {
    timers.clearTimeout(timer);
    watch?.stop();
  }
}

/** The plan as it was read, and the version that the next write expects. */
interface StoredPlan {
  readonly plan: Plan | undefined;
  readonly text: string;
  readonly version: number;
}

/** When to plan again although no member has changed. */
interface PlanResult {
  /** A shard's znode that must be deleted before a new plan is possible. */
  readonly blocker?: Holder | undefined;
  /** The time until the next reservation changes. */
  readonly validForMs?: number | undefined;
}

class Planner {
  readonly #client: Client;
  readonly #path: string;
  readonly #own: ContenderNode;
  readonly #writeOwn: () => Promise<Stat>;
  #clock: ServerClock | undefined;
  /** The keys of the members that were already reported as replaced by a newer member with the same id. */
  #replaced: ReadonlySet<string> = new Set();
  #isBlocked = false;
  /** The other count that was last reported, while a member has it. */
  #idleCount: number | undefined;

  constructor(client: Client, path: string, own: ContenderNode, writeOwn: () => Promise<Stat>) {
    this.#client = client;
    this.#path = path;
    this.#own = own;
    this.#writeOwn = writeOwn;
  }

  async plan(readMembers: () => Promise<Candidate[]>): Promise<PlanResult> {
    let members = await readMembers();
    let stored = await this.#read();
    const count = await this.#countFor(stored.plan, members);
    if (typeof count === "object" && !this.#isBlocked) {
      routine(this.#client.logger).warn(`shards ${this.#path}: waiting for shards that former members still hold`);
    }
    this.#isBlocked = typeof count === "object";
    if (typeof count !== "number") {
      // A member that the planner cannot read may still follow the plan.
      if (stored.plan !== undefined) await this.#write(stored, { count: stored.plan.count, shards: new Map() });
      return { blocker: count };
    }
    this.#reportOtherCount(members, count);
    const eligible = (): Candidate[] => members.filter((member) => member.count === count);
    const previous: Plan = stored.plan?.count === count ? stored.plan : { count, shards: new Map() };
    const { probes = new Map() } = admit(eligible(), stored.plan);
    if ([...probes].some(([key, probe]) => stored.plan?.probes?.get(key) !== probe)) {
      // Members that start together get their shards in one plan.
      await this.#write(stored, { ...previous, probes });
      members = await readMembers();
      stored = await this.#read();
    }
    const admission = admit(eligible(), stored.plan);
    this.#report(eligible(), admission.admitted);
    const roster = { admitted: admission.admitted, all: members };
    const nowMs = needsTime(previous, roster) ? await this.#serverTime(previous) : 0;
    const { plan, expiresAt } = planWithReservations(previous, roster, nowMs);
    await this.#write(stored, { ...plan, probes: admission.probes });
    this.#reportAbsences(previous, plan);
    return { validForMs: expiresAt === undefined ? undefined : expiresAt - nowMs };
  }

  /**
   * The plan stores the servers' time, so that the next planner continues a delay instead of starting it again. While a
   * delay runs, the planner takes no second sample, so a step of the servers' clock has no effect.
   */
  async #serverTime({ reservations = new Map<string, Reservation>() }: Plan): Promise<number> {
    if (this.#clock === undefined || ![...reservations.values()].some(({ leftAt }) => leftAt !== undefined)) {
      const clock = new ServerClock();
      await clock.sample(this.#writeOwn);
      this.#clock = clock;
    }
    return this.#clock.earliestMs;
  }

  /**
   * Determines the shard count of the next plan. A member whose znode was deleted still holds its shards while their
   * callbacks stop, so the list of members does not show whether a count is still in use.
   *
   * @returns a holder that may use a different count, if there is one; undefined if no member can be read
   */
  async #countFor(previous: Plan | undefined, members: readonly Candidate[]): Promise<number | Holder | undefined> {
    if (members.length === 0) return undefined;
    const count = countOf(previous?.count, members);
    if (count === previous?.count) return count;
    const holders = await readHolders(this.#own.session, this.#path, previous?.count ?? count);
    if (previous !== undefined || holders.length === 0) return holders.at(-1) ?? count;
    // The plan was lost. Recover its count from the holders that are still members.
    const bySession = new Map(members.toReversed().map((member) => [member.session, member]));
    const counts = holders.map(({ stat }) => {
      const member = stat && bySession.get(stat.ephemeralOwner);
      return stat !== undefined && member !== undefined && member.czxid < stat.czxid ? member.count : undefined;
    });
    return holders.findLast((_, index) => counts[index] === undefined || counts[index] !== counts[0]) ?? counts[0];
  }

  async #read(): Promise<StoredPlan> {
    const { session, queue } = this.#own;
    const { data, stat } = await session.get(queue.directory);
    return { plan: decodePlan(data), text: Buffer.from(data ?? []).toString("utf8"), version: stat.version };
  }

  /**
   * Overwrites the version that was read, and only while the planner's znode exists, because a recreated directory
   * repeats the same versions.
   */
  async #write({ text, version }: StoredPlan, plan: Plan): Promise<void> {
    const { session, queue, path } = this.#own;
    // Every member reads the plan, so its size must not grow with members that have no shard.
    const next = encodePlan({ ...plan, shards: new Map([...plan.shards].filter(([, own]) => own.length > 0)) });
    if (next === text) return;
    if (session.capabilities.has("transactions")) {
      await session.transaction().check(path).set(queue.directory, next, { version }).commit();
    } else await session.set(queue.directory, next, { version });
  }

  #reportOtherCount(members: readonly Candidate[], count: number): void {
    const idleCount = members.find((member) => member.count !== count && !member.isLeaving)?.count;
    if (idleCount !== undefined && idleCount !== this.#idleCount) {
      const problem = `members with count ${idleCount} get no shards until those with count ${count} have left`;
      this.#client.logger.warn(`shards ${this.#path}: ${problem}`);
    }
    this.#idleCount = idleCount;
  }

  #reportAbsences(previous: Plan, { shards, reservations = new Map<string, Reservation>() }: Plan): void {
    for (const [key, { id, delayMs, absentMs = 0, leftAt }] of reservations) {
      if (leftAt === undefined || !previous.shards.has(key)) continue;
      const member = `shards ${this.#path}: member ${describeValue(id)}`;
      if (!shards.has(key)) this.#client.logger.warn(`${member} has used up its rebalanceDelayMs; moving its shards`);
      else if (previous.reservations?.get(key)?.leftAt === undefined) {
        this.#client.logger.info(`${member} has left; reserving its shards for ${delayMs - absentMs} ms`);
      }
    }
  }

  #report(members: readonly Candidate[], admitted: readonly Candidate[]): void {
    const counted = new Set(admitted);
    const replaced = members.filter((member) => member.host === undefined && !member.isLeaving && !counted.has(member));
    for (const { id } of replaced.filter(({ key }) => !this.#replaced.has(key))) {
      this.#client.logger.warn(
        `shards ${this.#path}: several members have the id ${describeValue(id)}; only the newest gets shards`,
      );
    }
    this.#replaced = new Set(replaced.map(({ key }) => key));
  }
}

/** The members, oldest first. Omits znodes that the client cannot read or that do not describe a member. */
function membersIn(cache: ChildrenCache, { directory, marker }: WaitQueue): Candidate[] {
  return sortContenders(cache.children(), marker).flatMap(({ name }) => {
    const node = cache.get(joinPath(directory, name));
    const member = decodeMember(node?.data ?? null);
    if (node === undefined || member === undefined) return [];
    const { czxid, mzxid, ephemeralOwner } = node.stat;
    return [{ ...member, key: czxid.toString(), czxid, mzxid, session: ephemeralOwner }];
  });
}
