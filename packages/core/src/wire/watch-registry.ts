import {
  AddWatchMode,
  ErrorCode,
  type MultiReply,
  OpCode,
  type Operation,
  SetWatches2Request,
  SetWatchesRequest,
  type WatchEventType,
  WatcherType,
  type Writer,
} from "@quorate/protocol";
import { capabilitySince } from "../driver/capabilities.ts";
import type { ServerVersion } from "../driver/driver.ts";
import { errorFromServer } from "../errors/server-errors.ts";
import { timers } from "../time/timers.ts";

/**
 * The Java client's limit for the paths in one frame (ClientCnxn.SET_WATCHES_MAX_LENGTH). It is far enough below the
 * server's default of 1 MB that no server rejects the frame, whatever its `jute.maxbuffer`.
 */
const maxFrameBytes = 128 * 1024;
/** Header, zxid and five counts. */
const frameOverheadBytes = 8 + 8 + 5 * 4;

const kinds = ["data", "exist", "child", "persistent", "recursive"] as const;
type Kind = (typeof kinds)[number];
const kindsByType: ReadonlyMap<number, readonly Kind[]> = new Map<number, readonly Kind[]>([
  [WatcherType.children, ["child"]],
  [WatcherType.data, ["data", "exist"]],
  [WatcherType.any, kinds],
]);
type Paths = Record<Kind, string[]>;

/** One frame that re-arms watches, without its xid. */
export interface RearmFrame {
  readonly type: number;
  write(writer: Writer): void;
  /** Call when the server has accepted the frame. */
  confirm?(): void;
}

/**
 * Tracks the watches that the server holds for this session, so that the client can register them again after a
 * reconnect.
 */
export class WatchRegistry {
  readonly #paths: Readonly<Record<Kind, Set<string>>> = {
    data: new Set(),
    exist: new Set(),
    child: new Set(),
    persistent: new Set(),
    recursive: new Set(),
  };

  /**
   * The watches that no server has accepted since a reconnect, each with the zxid up to which it has reported all
   * changes. The session's last zxid moves on meanwhile, and rearming from there would skip events.
   */
  readonly #unconfirmed: Readonly<Record<Kind, Map<string, bigint>>> = {
    data: new Map(),
    exist: new Map(),
    child: new Map(),
    persistent: new Map(),
    recursive: new Map(),
  };

  get size(): number {
    return kinds.reduce((sum, kind) => sum + this.#paths[kind].size, 0);
  }

  /** Updates the registry from the response to a request. `reply` is undefined when `errorCode` is not 0. */
  answered(operation: Operation, errorCode: number, reply: unknown): void {
    switch (operation.op) {
      case "getData":
        if (operation.watch && errorCode === 0) this.#paths.data.add(operation.path);
        break;
      case "getChildren":
      case "getChildren2":
        if (operation.watch && errorCode === 0) this.#paths.child.add(operation.path);
        break;
      case "exists":
        if (!operation.watch) break;
        if (errorCode === 0) this.#paths.data.add(operation.path);
        else if (errorCode === ErrorCode.NO_NODE) this.#paths.exist.add(operation.path);
        break;
      case "addWatch":
        if (errorCode !== 0) break;
        this.#paths[operation.mode === AddWatchMode.persistent ? "persistent" : "recursive"].add(operation.path);
        break;
      case "removeWatches":
        // NO_WATCHER also means that the server has no such watch.
        if (errorCode === 0 || errorCode === ErrorCode.NO_WATCHER) this.#forget(operation.path, operation.type);
        break;
      case "multiRead":
        if (errorCode === 0) this.#recordMultiRead(operation, reply as MultiReply);
        break;
      default:
        break;
    }
  }

  /** Removes the one-shot watches that this event triggered. */
  fired(type: WatchEventType, path: string): void {
    if (type !== "childrenChanged") {
      this.#delete("data", path);
      this.#delete("exist", path);
    }
    if (type === "childrenChanged" || type === "deleted") this.#delete("child", path);
  }

  /**
   * Call when the session moves to another server. Drops the persistent watches if that server is older than 3.6 and
   * cannot hold them.
   */
  heldBy(version: ServerVersion): void {
    if (capabilitySince["persistent-watches"] > version) this.dropPersistent();
  }

  dropPersistent(): void {
    for (const kind of ["persistent", "recursive"] as const) {
      for (const path of this.#paths[kind]) this.#delete(kind, path);
    }
  }

  /**
   * Returns the frames that rearm all watches. Each frame stays within both size limits, unless a single path exceeds
   * them.
   *
   * @param relativeZxid the last zxid of the previous connection
   * @param isRetry omits the watches that this connection's server already holds
   */
  frames(relativeZxid: bigint, maxRequestBytes: number, isRetry = false): RearmFrame[] {
    const limit = Math.min(maxFrameBytes, maxRequestBytes) - frameOverheadBytes;
    const frames: RearmFrame[] = [];
    /** The frame that is being filled, for each zxid. */
    const open = new Map<bigint, { readonly paths: Paths; bytes: number }>();
    for (const kind of kinds) {
      const unconfirmed = this.#unconfirmed[kind];
      for (const path of isRetry ? unconfirmed.keys() : this.#paths[kind]) {
        const zxid = unconfirmed.get(path) ?? relativeZxid;
        unconfirmed.set(path, zxid);
        const size = 4 + Buffer.byteLength(path);
        let frame = open.get(zxid);
        if (frame === undefined || frame.bytes + size > limit) {
          frame = { paths: noPaths(), bytes: 0 };
          open.set(zxid, frame);
          frames.push(this.#frame(zxid, frame.paths));
        }
        frame.paths[kind].push(path);
        frame.bytes += size;
      }
    }
    return frames;
  }

  #frame(relativeZxid: bigint, paths: Paths): RearmFrame {
    // Servers before 3.6 do not support setWatches2, so use it only for persistent watches, which those servers never
    // hold.
    const isLegacy = this.#paths.persistent.size === 0 && this.#paths.recursive.size === 0;
    const confirm = (): void => {
      for (const kind of kinds) for (const path of paths[kind]) this.#unconfirmed[kind].delete(path);
    };
    return { ...rearmFrame(isLegacy, relativeZxid, paths), confirm };
  }

  #recordMultiRead(operation: Operation<"multiRead">, { results }: MultiReply): void {
    operation.operations.forEach((read, index) => {
      const failed = results[index]?.op !== read.op;
      this.answered(read, failed ? ErrorCode.NO_NODE : 0, undefined);
    });
  }

  #forget(path: string, type: number): void {
    for (const kind of kindsByType.get(type) ?? []) this.#delete(kind, path);
  }

  #delete(kind: Kind, path: string): void {
    this.#paths[kind].delete(path);
    this.#unconfirmed[kind].delete(path);
  }
}

function noPaths(): Paths {
  return { data: [], exist: [], child: [], persistent: [], recursive: [] };
}

function rearmFrame(isLegacy: boolean, relativeZxid: bigint, paths: Paths): RearmFrame {
  const watches = {
    relativeZxid,
    dataWatches: paths.data,
    existWatches: paths.exist,
    childWatches: paths.child,
  };
  if (isLegacy) return { type: OpCode.setWatches, write: (writer) => SetWatchesRequest.write(writer, watches) };
  const all = { ...watches, persistentWatches: paths.persistent, persistentRecursiveWatches: paths.recursive };
  return { type: OpCode.setWatches2, write: (writer) => SetWatches2Request.write(writer, all) };
}

export interface WatchRearmerHooks {
  /** Returns the frames for the current watches. A retry needs only those that the server has not accepted. */
  frames(isRetry: boolean): readonly RearmFrame[];
  send(frame: RearmFrame): void;
  /**
   * Called with false when the server first throttles the watches, and with true when a retry has succeeded. Persistent
   * watches have missed the changes in between.
   */
  late(isArmed: boolean): void;
}

/**
 * Registers the session's watches with the server after a reconnect. If an overloaded server rejects them
 * (THROTTLED_OP), they are sent again after a delay, because reconnecting would only add to its load.
 */
export class WatchRearmer {
  readonly #hooks: WatchRearmerHooks;
  /** The frames without a response, oldest first. */
  #outstanding: RearmFrame[] = [];
  #isIncomplete = false;
  #isLate = false;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(hooks: WatchRearmerHooks) {
    this.#hooks = hooks;
    this.#send();
  }

  /**
   * Handles the server's response to one of the frames.
   *
   * @throws the server's error if it rejects the watches permanently; otherwise they would silently never fire
   */
  answered(errorCode: number): void {
    const frame = this.#outstanding.shift();
    if (errorCode === ErrorCode.THROTTLED_OP) {
      if (!this.#isIncomplete && !this.#isLate) this.#hooks.late(false);
      this.#isIncomplete = true;
    } else if (errorCode === 0) frame?.confirm?.();
    else throw errorFromServer(errorCode, { op: "setWatches" });
    if (this.#outstanding.length > 0) return;
    if (this.#isIncomplete) this.#timer = timers.setTimeout(() => this.#retry(), throttledRetryDelayMs);
    else if (this.#isLate) this.#hooks.late(true);
  }

  stop(): void {
    timers.clearTimeout(this.#timer);
  }

  #retry(): void {
    this.#isLate = true;
    this.#isIncomplete = false;
    this.#send();
    if (this.#outstanding.length === 0) this.#hooks.late(true);
  }

  #send(): void {
    const frames = this.#hooks.frames(this.#isLate);
    this.#outstanding = [...frames];
    for (const frame of frames) this.#hooks.send(frame);
  }
}

const throttledRetryDelayMs = 250;
