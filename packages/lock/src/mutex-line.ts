import { type Client, InvalidArgumentError, type Lease, type Session, type SuspendedPolicy } from "@quorate/core";
import {
  defineOptions,
  deleteOwnNode,
  type LeasedResource,
  type NodeLease,
  type OptionNames,
  requireCapability,
} from "@quorate/core/internal";
import { acquireLease, type WaitQueue } from "@quorate/core/recipe";
import { contenderData } from "./contender.ts";
import { isLostOnTheWay, type LockOptions, lockOptions } from "./lock.ts";
import { HoldMark } from "./lock-delay.ts";
import { followRevocation } from "./revocation.ts";

export interface LineOptions extends LockOptions {
  /**
   * Names of other recipes that count as contenders, by the text before the sequence number: `__lock__` for kazoo. `lock-`, of Curator and Go,
   * always counts. Default none.
   */
  readonly admit?: readonly string[] | undefined;
  /**
   * The wait of the next holder after one was lost without a release, milliseconds: time for the lost holder's work to end. Costs one more round
   * trip to acquire, and works only among contenders that set it. Default none.
   */
  readonly lockDelayMs?: number | undefined;
}

export const lineOptions: OptionNames<LineOptions> = defineOptions({
  ...lockOptions.names,
  admit: true,
  lockDelayMs: true,
});

/** The line at a mutex's path. The first contender in it holds the mutex. */
export class MutexLine {
  readonly line: WaitQueue;
  readonly #client: Client;
  readonly #lockDelayMs: number | undefined;
  readonly #resource: LeasedResource;
  readonly #data: Uint8Array;
  readonly #onSuspended: SuspendedPolicy;

  /** @throws InvalidArgumentError, UnsupportedError */
  constructor(client: Client, path: string, options: LineOptions & { readonly onSuspended: SuspendedPolicy }) {
    const { admit: others = [], lockDelayMs, id, onSuspended } = options;
    if (!Array.isArray(others) || others.some((marker) => typeof marker !== "string" || marker === "")) {
      throw new InvalidArgumentError("admit is not a list of name parts", { op: "lock", path });
    }
    if (lockDelayMs !== undefined && !(Number.isFinite(lockDelayMs) && lockDelayMs >= 0)) {
      const message = `lockDelayMs ${String(lockDelayMs)} is not a number of milliseconds from 0 up`;
      throw new InvalidArgumentError(message, { op: "lock", path });
    }
    // The delay makes and removes its mark in transactions, so this refuses before anybody lines up.
    if (lockDelayMs !== undefined) requireCapability(client, "transactions", { op: "lock with lockDelayMs", path });
    this.line = { directory: path, marker: "lock-", others };
    this.#client = client;
    this.#lockDelayMs = lockDelayMs;
    this.#resource = { kind: "lock", path };
    this.#data = Buffer.from(contenderData(id));
    this.#onSuspended = onSuspended;
  }

  /** @returns undefined if the mutex is taken and `waits` is false, or if somebody else deleted our znode */
  async hold(session: Session, { signal, waits, onRevoke, onListing }: HoldOptions): Promise<NodeLease | undefined> {
    let stopRevocation: (() => void) | undefined;
    let mark: HoldMark | undefined;
    const lease = await acquireLease(session, this.line, {
      data: this.#data,
      subject: `lock ${this.line.directory}`,
      resource: this.#resource,
      onSuspended: this.#onSuspended,
      logger: this.#client.logger,
      signal,
      waits,
      onListing,
      giveBack: (path) => {
        stopRevocation?.();
        return mark === undefined ? deleteOwnNode(session, path) : mark.leave();
      },
    });
    if (lease === undefined) return undefined;
    if (onRevoke !== undefined) {
      stopRevocation = followRevocation(this.#client, session, lease, () => onRevoke(lease));
    }
    if (this.#lockDelayMs === undefined) return lease;
    mark = new HoldMark(session, lease.path);
    try {
      await mark.make(lease, { delayMs: this.#lockDelayMs, signal });
      return lease;
    } catch (error) {
      await lease[Symbol.asyncDispose]();
      if (signal?.aborted !== true && isLostOnTheWay(error, session)) return undefined;
      throw error;
    }
  }
}

interface HoldOptions {
  readonly signal: AbortSignal | undefined;
  /** Whether to wait for other holders. */
  readonly waits: boolean;
  readonly onRevoke?: ((lease: Lease) => unknown) | undefined;
  /** Called after the requests to line up were sent. */
  readonly onListing?: (() => void) | undefined;
}
