import { type Channel, channel, type TracingChannel, tracingChannel } from "node:diagnostics_channel";
import type { ConnectionState } from "../client/connection-state.ts";
import type { LeaseLostReason } from "../errors/client-errors.ts";

/**
 * The message to subscribers of the `quorate:operation` tracing channel. The channel adds `error` after a failure. It holds no data and no secrets.
 */
export interface OperationTrace {
  /** The request's name in ZooKeeper's protocol, such as `getData`. */
  readonly op: string;
  /** The server's path, chroot included. */
  readonly path: string | undefined;
}

/** The message to subscribers of the `quorate:state` channel. */
export interface StateTrace {
  readonly state: ConnectionState;
  /** Hexadecimal, as ZooKeeper's own logs write it; undefined before the first session. */
  readonly sessionId: string | undefined;
  /** The client itself, to tell several apart. */
  readonly client: object;
}

/** What a lease is for. */
export interface LeasedResource {
  /** The recipe: `lock`, `read-lock`, `write-lock`, `semaphore`, `leadership`, `shard`, `schedule` or `queue-item`. */
  readonly kind: string;
  /** The path that the recipe was given. */
  readonly path: string;
}

/** The message to subscribers of the `quorate:wait` tracing channel: somebody waits for a lock. The channel adds `error` after a failure. */
export interface WaitTrace extends LeasedResource {
  /** The waiting client, as in `StateTrace`. */
  readonly client: object;
}

/** The message to subscribers of the `quorate:lease` channel. */
export interface LeaseTrace extends LeasedResource {
  readonly state: "acquired" | "released" | "lost";
  /** Undefined unless it was lost. */
  readonly reason: LeaseLostReason | undefined;
  readonly fencingToken: bigint;
  /** The lease itself, to tell several apart. */
  readonly lease: object;
}

// Those who publish look at `hasSubscribers` first, so that nothing is made for a message that nobody reads.
export const operationChannel: TracingChannel = tracingChannel("quorate:operation");
export const waitChannel: TracingChannel = tracingChannel("quorate:wait");
export const leaseChannel: Channel = channel("quorate:lease");
const stateChannel: Channel = channel("quorate:state");

/** Publishes the start, the end and the failure of `run`. */
export function traced<T>(tracing: TracingChannel, message: object, run: () => Promise<T>): Promise<T> {
  let outcome: Promise<T> | undefined;
  const finished = tracing.tracePromise(() => {
    outcome = run();
    // The value stays out: the channel would show it, and with it a znode's data, to every subscriber.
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

/** A session's id or a zxid, as the servers' logs show it. */
export function hex(id: bigint): string {
  return `0x${BigInt.asUintN(64, id).toString(16)}`;
}
