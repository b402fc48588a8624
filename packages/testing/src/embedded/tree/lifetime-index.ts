import type { Znode } from "./znode.ts";

const none: ReadonlySet<string> = new Set();

/** An index of the ephemeral znodes by session, and of the containers and TTL nodes. */
export class LifetimeIndex {
  readonly #ephemerals = new Map<bigint, Set<string>>();
  readonly #pathBytes = new Map<bigint, number>();
  /** Paths of containers and TTL nodes. */
  readonly reapable: Set<string> = new Set();

  /** Paths of a session's ephemeral znodes. */
  ephemeralsOf(sessionId: bigint): ReadonlySet<string> {
    return this.#ephemerals.get(sessionId) ?? none;
  }

  /** The size of those paths in a transaction. */
  pathBytesOf(sessionId: bigint): number {
    return this.#pathBytes.get(sessionId) ?? 0;
  }

  /** The paths of ephemeral znodes by session. */
  get ephemerals(): ReadonlyMap<bigint, ReadonlySet<string>> {
    return this.#ephemerals;
  }

  add(path: string, { lifetime }: Znode): void {
    if (lifetime.kind === "persistent") return;
    if (lifetime.kind !== "ephemeral") {
      this.reapable.add(path);
      return;
    }
    const paths = this.#ephemerals.get(lifetime.sessionId);
    if (paths === undefined) this.#ephemerals.set(lifetime.sessionId, new Set([path]));
    else paths.add(path);
    this.#pathBytes.set(lifetime.sessionId, this.pathBytesOf(lifetime.sessionId) + encodedSize(path));
  }

  remove(path: string, { lifetime }: Znode): void {
    if (lifetime.kind === "persistent") return;
    if (lifetime.kind !== "ephemeral") {
      this.reapable.delete(path);
      return;
    }
    const paths = this.#ephemerals.get(lifetime.sessionId);
    paths?.delete(path);
    this.#pathBytes.set(lifetime.sessionId, this.pathBytesOf(lifetime.sessionId) - encodedSize(path));
    if (paths?.size !== 0) return;
    this.#ephemerals.delete(lifetime.sessionId);
    this.#pathBytes.delete(lifetime.sessionId);
  }

  clear(): void {
    this.#ephemerals.clear();
    this.#pathBytes.clear();
    this.reapable.clear();
  }
}

function encodedSize(path: string): number {
  return 4 + Buffer.byteLength(path);
}
