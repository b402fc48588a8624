import { AbortedError, type Client, type Lease, type Session } from "@quorate/core";
import { joinPath, type NodeLease, onceAborted, pause, type SuspendedPolicy } from "@quorate/core/internal";
import { acquireLease, retryTransient, type WaitQueue } from "@quorate/core/recipe";

/** One shard while this member has it. The lease ends by itself after the body has ended. */
export interface Shard extends Pick<Lease, "fencingToken" | "validUntil" | "assertHeld" | "transaction"> {
  /** From 0 to one less than the count. */
  readonly id: number;
  /**
   * Aborts when the body has to end: with an AbortedError if the shard moves or `run()` ends, and with a LeaseLostError if the lease is lost. In
   * the first case the lease is still held, for `drainTimeoutMs` at most, so that the body can record its progress.
   */
  readonly signal: AbortSignal;
}

/** The work of a member on its shards, across sessions. */
export interface Job {
  readonly client: Client;
  readonly path: string;
  readonly id: string;
  readonly drainTimeoutMs: number;
  readonly onSuspended: SuspendedPolicy;
  readonly body: (shard: Shard) => unknown;
  /** The shards whose leases this member has. */
  readonly held: Set<HeldShard>;
  /** Called at once with an error that a body throws while it should go on. */
  readonly onFailure: (error: unknown) => void;
  /** Asks the servers whether the member's znode still exists. If it does not, the membership ends. */
  readonly confirmMember: () => Promise<boolean>;
  /** The shards for which this member has no znode yet. */
  readonly unqueued: Set<number>;
}

/** The part of a job that outlasts a membership. */
export type LastingJob = Omit<Job, "onFailure" | "confirmMember" | "unqueued">;

/** The line of members for a shard. The first in line has the shard. */
export function lineOf(path: string, shard: number | string): WaitQueue {
  return { directory: joinPath(path, String(shard)), marker: "shard-" };
}

/**
 * Holds a shard and runs the body on it until `stop` aborts or the session ends. If the lease is lost before, it lines up again.
 *
 * @throws a refusal that will not pass, such as NoAuthError
 */
export async function keepShard(job: Job, session: Session, id: number, stop: AbortSignal): Promise<void> {
  while (!stop.aborted && !session.signal.aborted) {
    const lease = await take(job, session, id, stop);
    if (lease === undefined) continue;
    const shard = new HeldShard(id, lease, stop);
    job.held.add(shard);
    try {
      if (!shard.signal.aborted) await work(job, shard);
    } finally {
      job.held.delete(shard);
      shard.close();
      await lease[Symbol.asyncDispose]();
    }
  }
}

/** @returns undefined if this member should not have the shard any more, or has to line up again because its znode was deleted */
async function take(job: Job, session: Session, id: number, stop: AbortSignal): Promise<NodeLease | undefined> {
  const { client, path, onSuspended } = job;
  const subject = `shard ${id} of ${path}`;
  const logger = client.logger;
  const contend = async (): Promise<NodeLease | undefined> => {
    job.unqueued.add(id);
    const lease = await acquireLease(session, lineOf(path, id), {
      data: job.id,
      subject,
      resource: { kind: "shard", path },
      onSuspended,
      logger,
      isLong: true,
      signal: stop,
      onWait: () => job.unqueued.delete(id),
    }).finally(() => job.unqueued.delete(id));
    let isMember = false;
    try {
      // Before it changes the count, the planner waits for the shards of members that are gone. It cannot see one that is acquired after that.
      isMember = lease !== undefined && (await job.confirmMember());
    } finally {
      if (!isMember) await lease?.[Symbol.asyncDispose]();
    }
    return isMember ? lease : undefined;
  };
  try {
    return await retryTransient(contend, { client, session, signal: stop, action: `line up for ${subject}` });
  } catch (error) {
    if (stop.aborted || session.signal.aborted) return undefined;
    throw error;
  }
}

/** Runs the body, and resolves when the lease must be given back. */
async function work({ client, path, body, drainTimeoutMs, onFailure }: Job, shard: HeldShard): Promise<void> {
  const ended = new AbortController();
  const run = async (): Promise<void> => {
    try {
      await body(shard);
    } catch (error) {
      if (shard.isHeld && !shard.signal.aborted) onFailure(error);
      else client.logger.debug(`the body of shard ${shard.id} of ${path} failed after it was to end`, { error });
    }
    ended.abort();
  };
  void run();
  // This also waits after the body has returned by itself: if the shard were given back, it would only run again.
  await aborted(shard.signal);
  await pause(drainTimeoutMs, ended.signal);
  if (ended.signal.aborted) return;
  client.logger.warn(`the body of shard ${shard.id} of ${path} did not end in ${drainTimeoutMs} ms: its lease ends`);
}

export function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    onceAborted(signal, resolve);
  });
}

export class HeldShard implements Shard {
  readonly id: number;
  readonly #lease: NodeLease;
  readonly #controller = new AbortController();
  readonly #unfollow: readonly (() => void)[];

  constructor(id: number, lease: NodeLease, stop: AbortSignal) {
    this.id = id;
    this.#lease = lease;
    const follow = (signal: AbortSignal): (() => void) =>
      onceAborted(signal, () => this.#controller.abort(signal.reason));
    this.#unfollow = [follow(lease.signal), follow(stop)];
  }

  get fencingToken(): bigint {
    return this.#lease.fencingToken;
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  get validUntil(): number {
    return this.#lease.validUntil;
  }

  /** Looks at the clock itself. */
  get isHeld(): boolean {
    try {
      this.assertHeld();
      return true;
    } catch {
      return false;
    }
  }

  assertHeld(): void {
    this.#lease.assertHeld();
  }

  transaction(): ReturnType<Lease["transaction"]> {
    return this.#lease.transaction();
  }

  close(): void {
    for (const unfollow of this.#unfollow) unfollow();
  }
}

/** The reason for a body to end while its lease is still held. */
export function toEnd(path: string, why: string): AbortedError {
  return new AbortedError(`shards ${path}: ${why}`, { op: "run", path });
}
