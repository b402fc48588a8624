import { ancestors } from "../znode/path.ts";

/** The unfinished calls of `create()` with `parents` of a client and its sessions. Paths include the chroot. */
export class UnfinishedCreates {
  readonly #byPath = new Map<string, Set<Promise<unknown>>>();

  /** Remembers `creating` until it settles, and returns its result. */
  async track<T>(path: string, creating: Promise<T>): Promise<T> {
    const calls = this.#byPath.get(path) ?? new Set();
    this.#byPath.set(path, calls.add(creating));
    try {
      return await creating;
    } finally {
      calls.delete(creating);
      if (calls.size === 0) this.#byPath.delete(path);
    }
  }

  /** The creates of the ancestors of `path`. A call that waits only for those cannot be part of a deadlock. */
  above(path: string): Promise<unknown>[] {
    return ancestors(path).flatMap((ancestor) => [...(this.#byPath.get(ancestor) ?? [])]);
  }
}
