import type { CachedNode, Client } from "@quorate/core";
import { chrootOf, type NodeStore, SnapshotStore, timers, unknownStat, wallClockMs } from "@quorate/core/internal";
import { RegistrySnapshotError } from "../errors.ts";

export interface SnapshotSettings {
  readonly snapshotFile: string;
  readonly snapshotAfterMs: number;
}

/** The settings of a snapshot file that only the dispatcher passes. */
export interface DispatcherSnapshot {
  /** For `services()`: the file of the dispatcher's list of names. */
  readonly names?: SnapshotSettings | undefined;
  /**
   * For `discover()`: create the file only when the service has an entry. Otherwise the dispatcher would leave a file for
   * every requested name that does not exist.
   */
  readonly skipsEmpty?: boolean;
}

const dispatcherKey: unique symbol = Symbol.for("quorate.registry.dispatcher-snapshot");

/**
 * Returns an object to spread into the options of `discover()` or `services()`. A parameter would be plainer, but the
 * registry may be an application's subclass or wrapper, which forwards only the documented arguments.
 */
export function dispatcherSnapshotOptions(snapshot: DispatcherSnapshot): object {
  return { [dispatcherKey]: snapshot };
}

export function dispatcherSnapshotIn(options: object): DispatcherSnapshot {
  return (options as { readonly [dispatcherKey]?: DispatcherSnapshot })[dispatcherKey] ?? {};
}

const minIntervalMs = 1_000;
/** A write encodes every znode. An interval that grows with their number bounds its share of the CPU time. */
const intervalPerZnodeMs = 1;

/** The snapshot file of a view. However often the view changes, the file is written at a bounded rate. */
export class ViewSnapshot {
  readonly afterMs: number;
  /** The most recent failure to read or write the file. */
  error: RegistrySnapshotError | undefined;
  readonly #file: SnapshotStore;
  /** Set while the view has changes that the file lacks. */
  #unsaved: NodeStore | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** Whether an empty view is not written. False once there is a file to keep up to date. */
  #skipsEmpty: boolean;

  constructor(settings: SnapshotSettings, kind: "service" | "names", path: string, client: Client, skipsEmpty = false) {
    const { snapshotFile: file, snapshotAfterMs } = settings;
    this.afterMs = snapshotAfterMs;
    this.#skipsEmpty = skipsEmpty;
    const binding = { kind, paths: [path], codec: "json", chroot: chrootOf(client) };
    this.#file = new SnapshotStore(file, "quorate-registry-snapshot/1", binding, client, (message, cause) => {
      // A full disk fails every write.
      const isRepeated = this.error?.message === message;
      this.error = new RegistrySnapshotError(message, { file, path, cause });
      if (!isRepeated) client.logger.warn(message, { error: this.error });
    });
  }

  /** Whether the file that was read is from other servers. */
  get isForeign(): boolean {
    return this.#file.isForeign;
  }

  /** Whether the file that was read is from other servers, while a server responds. */
  get isExcluded(): boolean {
    return this.#file.isExcluded;
  }

  /** Returns undefined if there is no usable file. */
  async read(): Promise<{ readonly nodes: readonly CachedNode[]; readonly ageMs: number } | undefined> {
    const snapshot = await this.#file.read();
    if (snapshot === undefined) return undefined;
    this.#skipsEmpty = false;
    const nodes = snapshot.nodes.map((node) => ({ ...node, stat: { ...unknownStat, ...node.stat } }));
    return { nodes, ageMs: Math.max(0, wallClockMs() - snapshot.savedAtMs) };
  }

  /** Schedules a write of whatever the store holds by then. */
  onChange(store: NodeStore): void {
    if (this.#skipsEmpty && store.size === 0) return;
    this.#skipsEmpty = false;
    this.#unsaved = store;
    if (this.#timer === undefined) this.#saveAfter(0);
  }

  /** Writes the unsaved changes, and resolves when all writes have succeeded or failed. */
  async close(): Promise<void> {
    timers.clearTimeout(this.#timer);
    this.#save();
    await this.#file.settled();
  }

  #saveAfter(delayMs: number): void {
    this.#timer = timers.setTimeout(() => {
      this.#timer = undefined;
      if (this.#unsaved === undefined) return;
      this.#saveAfter(Math.max(minIntervalMs, this.#unsaved.size * intervalPerZnodeMs));
      this.#save();
    }, delayMs);
  }

  #save(): void {
    if (this.#unsaved !== undefined) this.#file.save(Array.from(this.#unsaved.entries(), ([, node]) => node));
    this.#unsaved = undefined;
  }
}
