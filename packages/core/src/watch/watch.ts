import type { WatchEventType } from "@quorate/protocol";
import { defineCallOptions, type OptionNames } from "../arguments/arguments.ts";

export interface WatchOptions {
  /** Default `"node"`. */
  readonly mode?: WatchMode | undefined;
  /**
   * The place of the watch at the server, for mode `"recursive"`: the path itself or a znode above it. Many watches below one znode then share one
   * there, which reports everything below that znode to this client. Default the path itself.
   */
  readonly watchAt?: string | undefined;
  /** Ends the watch; its iteration finishes. */
  readonly signal?: AbortSignal | undefined;
  /** The most events that wait for the reader; more collapse into one `resync`. Default 1024, at least 1. */
  readonly bufferSize?: number | undefined;
}

export const watchOptions: OptionNames<WatchOptions> = defineCallOptions({
  mode: true,
  watchAt: true,
  signal: true,
  bufferSize: true,
});

/**
 * The events of a path, as an async iterable. The watch is armed as soon as it is made: it sees all later changes of this client. It survives
 * reconnects and new sessions, and reports each gap by one `resync`.
 *
 * All iterations share one stream of events. Leaving a `for await` ends the watch and removes it from the server. Iteration finishes when the watch,
 * its signal or the client ends it, and throws the error if the server refuses the watch.
 */
export interface Watch extends AsyncIterable<ZnodeEvent, undefined>, AsyncDisposable {
  readonly path: string;
  readonly mode: WatchMode;
  /**
   * Resolves when the server has armed the watch for the first time; waits for a connection if there is none. Rejects with the server's refusal, or
   * with AbortedError or ClosedError if the watch ended before. You need not handle the rejection.
   */
  readonly ready: Promise<void>;
  /**
   * Whether the reader has missed nothing up to now, as far as the client can know: the watch is armed, a server is connected, and the reader has
   * come back for more after the latest `resync`.
   */
  readonly current: boolean;
  /** Ends the watch and drops waiting events. Idempotent. */
  close(): Promise<void>;
}

/**
 * The changes that a watch follows. `node`: the znode is created, changed and deleted. `children`: its list of children changes, and the znode itself
 * is created and deleted. `recursive`: like `node`, for the znode and everything below it.
 */
export type WatchMode = "node" | "children" | "recursive";

/** A change of a znode. */
export interface ZnodeChange {
  readonly type: WatchEventType;
  readonly path: string;
  /** The zxid of the change if it is known (servers 3.9 and newer tell it), else -1. */
  readonly zxid: bigint;
}

/**
 * The watch may have missed changes: the connection was away, the session is a new one, or the reader was too slow. A reader that needs the state has
 * to read it again, through the same client: the server answers such reads once the watch is armed. Comes once for each gap; the watch sees all
 * changes after such a read again.
 */
export interface Resync {
  readonly type: "resync";
  /** The watched path. */
  readonly path: string;
}

export type ZnodeEvent = ZnodeChange | Resync;
