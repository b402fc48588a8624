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
  /** The error of a body, or a refusal that will not pass. */
  readonly failure?: { readonly error: unknown };
}

/**
 * Keeps one member from its joining to its leaving, within one session. Its znode exists before its first lease and until after its last one.
 *
 * @returns undefined if it has to join again: its session ended, or its znode was deleted
 * @throws the session's end, or the server's refusal, if it could not join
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
  /** The running bodies by the ids of their shards. */
  readonly #runs = new Map<number, { readonly stop: AbortController; readonly ended: Promise<void> }>();
  /** The shards that the newest plan gives to this member. */
  #wanted: ReadonlySet<number> = new Set();
  #failure: Ending["failure"];
  /** Aborts when this member must leave. */
  readonly #over = new AbortController();
  /** Rung when the plan may be out of date. */
  readonly #planning = new Notifier();
  /** The check of the membership that is about to be sent. */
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
    // Planning goes on while this member leaves: only the first in line plans.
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

  /** Near the session's limit on ephemeral paths, shards wait locally and do not run. Warns of those that wait from one check to the next. */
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

  /** Watches only the data, so members that come and go wake nobody but the planner. */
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
    const attempts = { client, session, signal: over, action: `read who is to have the shards of ${path}` };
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

  /** Writes the member's znode, with `leaving` once the membership is ending. */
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
      if (!ids.has(id)) stop.abort(toEnd(this.#job.path, `shard ${id} moves to another member`));
    }
    for (const id of ids) if (!this.#runs.has(id)) this.#begin(id);
  }

  #begin(id: number): void {
    const stop = new AbortController();
    const ended = keepShard(this.#job, this.#place.session, id, stop.signal)
      .catch((error: unknown) => this.#fail(error))
      .then(() => {
        this.#runs.delete(id);
        // The shard may have come back while its body was ending.
        if (this.#wanted.has(id) && stop.signal.aborted) this.#begin(id);
      });
    this.#runs.set(id, { stop, ended });
  }

  /** Announces the end before it leaves, so that the next member of each shard is waiting already. */
  async #leave(): Promise<void> {
    this.#wanted = new Set();
    const runs = [...this.#runs.values()];
    for (const { stop } of runs) stop.abort(toEnd(this.#job.path, "this member leaves"));
    if (runs.length > 0 && !this.#lease.signal.aborted) {
      // If this write fails, the others learn of the end a little later, when the znode goes.
      await this.#announce().catch(() => {});
    }
    await Promise.all(runs.map(({ ended }) => ended));
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.#over.abort();
  }
}
