import { type Channel, channel, type TracingChannel, tracingChannel } from "node:diagnostics_channel";
import type { ConnectionState } from "../client/connection-state.ts";
import type { LeaseLostReason } from "../errors/client-errors.ts";

/**
 * The message of the `quorate:operation` tracing channel. The channel adds `error` after a failure. It contains no data
 * or secrets. Requests that set watches, and the creates of predicted directories, are not published.
 */
export interface OperationTrace {
  /** The request's name in ZooKeeper's protocol, such as `getData`. A quorum sync is a `sync`. */
  readonly op: string;
  /** The path on the server, including the chroot. */
  readonly path: string | undefined;
}

/** The message of the `quorate:state` channel. */
export interface StateTrace {
  readonly state: ConnectionState;
  /** In hexadecimal, as in ZooKeeper's logs. Undefined before the first session. */
  readonly sessionId: string | undefined;
  /** The client, to distinguish several clients. */
  readonly client: object;
}

/** The resource that a lease protects. */
export interface LeasedResource {
  /**
   * The recipe: `lock`, `read-lock`, `write-lock`, `semaphore`, `leadership`, `shard`, `schedule`, `queue-item` or
   * `worker-id`.
   */
  readonly kind: string;
  /** The recipe's path. */
  readonly path: string;
}

/**
 * The message of the `quorate:wait` tracing channel, which spans a wait for a lock. The channel adds `error` after a
 * failure.
 */
export interface WaitTrace extends LeasedResource {
  /** The waiting client, as in `StateTrace`. */
  readonly client: object;
}

/** The message of the `quorate:lease` channel. */
export interface LeaseTrace extends LeasedResource {
  readonly state: "acquired" | "released" | "lost";
  /** Undefined unless the lease was lost. */
  readonly reason: LeaseLostReason | undefined;
  /** The client's chroot, which `path` omits. Undefined if it has none. */
  readonly chroot?: string | undefined;
  readonly fencingToken: bigint;
  /** The lease, to distinguish several leases. */
  readonly lease: object;
}

// Publishers check `hasSubscribers` first, so that an unused channel costs no allocation.
// A channel costs nothing without subscribers, and never carries a znode's data. `callers.ts` has two more.
export const operationChannel: TracingChannel = tracingChannel("quorate:operation");
export const waitChannel: TracingChannel = tracingChannel("quorate:wait");
export const leaseChannel: Channel = channel("quorate:lease");
/** Publishes the `LeasedResource` and the `chroot` of each contender that starts to wait for a lease. */
export const contenderChannel: Channel = channel("quorate:contender");
const stateChannel: Channel = channel("quorate:state");

/** Publishes the start, the end and the failure of `run`. */
export function traced<T>(tracing: TracingChannel, message: object, run: () => Promise<T>): Promise<T> {
  let outcome: Promise<T> | undefined;
  const finished = tracing.tracePromise(() => {
    outcome = run();
    // Drop the result: the channel would expose it, including a znode's data, to every subscriber.
    return outcome.then(() => undefined);
  }, message);
  finished.catch(() => {});
  return outcome as Promise<T>;
}

export function traceState(client: object, state: ConnectionState, sessionId: bigint | undefined): void {
  if (!stateChannel.hasSubscribers) return;
  const message: StateTrace = {
    state,
    sessionId: sessionId === undefined ? undefined : hex(sessionId),
    client,
  };
  stateChannel.publish(message);
}

/** Formats a session id or a zxid as ZooKeeper's logs do. */
export function hex(id: bigint): string {
  return `0x${BigInt.asUintN(64, id).toString(16)}`;
}
