import type { Session } from "@quorate/core";
import {
  catchNoAuth,
  DeletionWatch,
  enqueue,
  type ListedContenderNode,
  NodeLease,
  Notifier,
  onAbort,
  onceAborted,
  pollWhileWaiting,
  watchOnce,
} from "@quorate/core/internal";
import { ignoreNoNode, retryOnConnectionLoss, retryTransient } from "@quorate/core/recipe";
import { decodePlan, encodeMember, type Introduction } from "./plan.ts";
import { keepPlanning, membersOf } from "./planner.ts";
import { aborted, type Job, keepShard, type LastingJob, toEnd } from "./shard.ts";

/** The end of a membership after which the member does not join again. */
export interface Ending {
  /** The error of a callback, or a permanent server error. */
  readonly failure?: { readonly error: unknown };
}

/**
 * Runs one membership, from joining to leaving, within one session. The member's znode exists from before its first
 * lease until after its last one.
 *
 * @returns undefined if the member must rejoin, because its session ended or its znode was deleted
 * @throws the session's error or the server's error, if the member could not join
 */
export async function takePart(
  job: LastingJob,
  introduction: Introduction,
  session: Session,
  signal: AbortSignal | undefined,
): Promise<Ending | undefined> {
  const place = await enqueue(session, membersOf(job.path), { data: encodeMember(introduction) });
  return new Membership(job, introduction, place).last(signal);
}

class Membership {
  readonly #job: Job;
  readonly #introduction: Introduction;
  readonly #place: ListedContenderNode;
  readonly #lease: NodeLease;
  /** The running callbacks, by shard id. */
  readonly #runs = new Map<number, { readonly stop: AbortController; readonly ended: Promise<void> }>();
  /** The shards that the latest plan assigns to this member. */
  #wanted: ReadonlySet<number> = new Set();
  #failure: Ending["failure"];
  /** Aborts when this member must leave. */
  readonly #over = new AbortController();
  /** Notified when the plan may be out of date. */
  readonly #planning = new Notifier();
  /** The membership check that is about to be sent. */
  #confirming: Promise<boolean> | undefined;
  /** The last probe to which this member has responded. */
  #probe: string | undefined;

  constructor(job: LastingJob, introduction: Introduction, place: ListedContenderNode) {
    const { session, path, czxid: fencingToken } = place;
    this.#job = {
      ...job,
      onFailure: (error) => this.#fail(error),
      confirmMember: () => this.#confirm(),
      unqueued: new Set(),
    };
    this.#introduction = introduction;
    this.#place = place;
    this.#lease = new NodeLease({
      session,
      path,
      czxid: fencingToken,
      fencingToken,
      subject: `membership of shards ${job.path}`,
      onSuspended: "hold-until-deadline",
      logger: job.client.logger,
      watch: new DeletionWatch(session, place, () => {}),
    });
  }

  async last(signal: AbortSignal | undefined): Promise<Ending | undefined> {
    const unfollow = [signal, this.#lease.signal].map((ending) => onceAborted(ending, () => this.#over.abort()));
    // Planning continues while this member leaves, because only the first member in the wait queue plans.
    const gone = new AbortController();
    onceAborted(this.#lease.signal, () => gone.abort());
    const tasks = [
      this.#followPlan(this.#over.signal).catch((error: unknown) => this.#over.signal.aborted || this.#fail(error)),
      keepPlanning(this.#job, this.#place, this.#planning, gone.signal).catch(
        (error: unknown) => gone.signal.aborted || this.#fail(error),
      ),
    ];
    const stopReporting = this.#reportUnqueued();
    await aborted(this.#over.signal);
    stopReporting();
    await this.#leave();
    gone.abort();
    await Promise.all(tasks);
    for (const stop of unfollow) stop();
    await this.#lease[Symbol.asyncDispose]();
    if (this.#failure !== undefined) return { failure: this.#failure };
    return signal?.aborted === true ? {} : undefined;
  }

  /**
   * When the session is near its limit on ephemeral paths, shards wait locally and do not run. Warns about shards that
   * are still waiting after a full polling interval.
   */
  #reportUnqueued(): () => void {
    const { client, path, unqueued } = this.#job;
    let before = new Set<number>();
    return pollWhileWaiting(this.#place.session, () => {
      const stalled = [...unqueued].filter((id) => before.has(id)).length;
      before = new Set(unqueued);
      if (stalled === 0) return;
      client.logger.warn(
        `shards ${path}: ${stalled} shards do not run, because the session is at its limit on ephemeral paths; add members or shorten the path`,
      );
    });
  }

  /** Watches only the plan's data, so a member that joins or leaves wakes only the planner. */
  async #followPlan(over: AbortSignal): Promise<void> {
    const { session, line } = this.#place;
    const { client, path } = this.#job;
    const news = new Notifier();
    const ring = (): void => news.notify();
    onAbort(over, ring);
    const stopLooking = pollWhileWaiting(session, ring);
    let cancel = (): void => {};
    const read = async (): Promise<Uint8Array | null> => {
      await session.whenConnected({ signal: over });
      const shot = watchOnce(session, { kind: "data", path: line.directory }, ring);
      cancel();
      cancel = shot.cancel;
      return (await shot.reply).data;
    };
    const attempts = { client, session, signal: over, action: `read the shard assignment of ${path}` };
    try {
      for (; !over.aborted; await news.wait()) {
        const plan = decodePlan(await retryTransient(() => retryOnConnectionLoss(read), attempts));
        // Without a plan, all shards stay in place until there is one.
        if (plan !== undefined && !over.aborted) this.#want(new Set(plan.shards.get(String(this.#place.czxid))));
        const probe = plan?.probes?.get(String(this.#place.czxid));
        if (probe !== undefined && probe !== this.#probe) {
          await retryTransient(() => this.#announce(), { ...attempts, action: `respond to the planner of ${path}` });
          this.#probe = probe;
        }
        this.#planning.notify();
      }
    } finally {
      stopLooking();
      cancel();
    }
  }

  /** Writes the member's znode, with `leaving` set if the membership is ending. */
  async #announce(): Promise<void> {
    const { session, path } = this.#place;
    const data = (): string => encodeMember({ ...this.#introduction, isLeaving: this.#over.signal.aborted });
    await ignoreNoNode(retryOnConnectionLoss(() => session.set(path, data())));
  }

  /** Shards that are acquired together share one request. */
  #confirm(): Promise<boolean> {
    const { session, path } = this.#place;
    this.#confirming ??= Promise.resolve().then(async () => {
      this.#confirming = undefined;
      const isMember = (await catchNoAuth(retryOnConnectionLoss(() => session.exists(path)))) !== undefined;
      if (!isMember) this.#over.abort();
      return isMember;
    });
    return this.#confirming;
  }

  #want(ids: ReadonlySet<number>): void {
    this.#wanted = ids;
    for (const [id, { stop }] of this.#runs) {
      if (!ids.has(id)) stop.abort(toEnd(this.#job.path, `shard ${id} is moving to another member`));
    }
    for (const id of ids) if (!this.#runs.has(id)) this.#begin(id);
  }

  #begin(id: number): void {
    const stop = new AbortController();
    const ended = keepShard(this.#job, this.#place.session, id, stop.signal)
      .catch((error: unknown) => this.#fail(error))
      .then(() => {
        this.#runs.delete(id);
        // The shard may have been reassigned to this member while its callback was stopping.
        if (this.#wanted.has(id) && stop.signal.aborted) this.#begin(id);
      });
    this.#runs.set(id, { stop, ended });
  }

  /** Announces the departure first, so that the next owner of each shard is already waiting when it is released. */
  async #leave(): Promise<void> {
    this.#wanted = new Set();
    const runs = [...this.#runs.values()];
    for (const { stop } of runs) stop.abort(toEnd(this.#job.path, "this member is leaving"));
    if (runs.length > 0 && !this.#lease.signal.aborted) {
      // If this write fails, the other members find out slightly later, when the znode is deleted.
      await this.#announce().catch(() => {});
    }
    await Promise.all(runs.map(({ ended }) => ended));
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.#over.abort();
  }
}
