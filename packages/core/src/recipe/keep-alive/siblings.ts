import type { Client } from "../../client/client.ts";
import { clientLocal } from "../../client/client-local.ts";

/** One of a client's keepers of the same path. */
export interface Sibling {
  /** Whether it is closed, and its cleanup has not finished. */
  isClosing(): boolean;
  /** Whether it is about to create or adopt a znode. */
  isCreating(): boolean;
  /** Whether it is open and has a znode. */
  hasNode(): boolean;
  /** Called when another sibling has finished its cleanup. */
  wake(): void;
  /** Called when another sibling has left a shared znode, which may hold that sibling's data. */
  rewrite(): void;
}

const keepersOf = clientLocal("keepers", () => new Map<string, Set<Sibling>>());

/**
 * The other keepers of a path in the same client, such as that of a call that timed out and that of its retry. They
 * share a session, so the server cannot tell their znodes apart.
 */
export class Siblings {
  readonly #paths: Map<string, Set<Sibling>>;
  readonly #path: string;
  readonly #self: Sibling;

  constructor(client: Client, path: string, self: Sibling) {
    this.#paths = keepersOf(client);
    this.#path = path;
    this.#self = self;
    this.join();
  }

  join(): void {
    this.#paths.set(this.#path, this.#all.add(this.#self));
  }

  get #all(): Set<Sibling> {
    return this.#paths.get(this.#path) ?? new Set();
  }

  get #others(): Sibling[] {
    return [...this.#all].filter((sibling) => sibling !== this.#self);
  }

  get isAnyClosing(): boolean {
    return this.#others.some((sibling) => sibling.isClosing());
  }

  get isAnyCreating(): boolean {
    return this.#others.some((sibling) => sibling.isCreating());
  }

  /** Leaves an ephemeral znode to the newest open sibling that shares it. Returns false if there is none. */
  handOver(): boolean {
    const newest = this.#others.filter((sibling) => sibling.hasNode()).at(-1);
    newest?.rewrite();
    return newest !== undefined;
  }

  leave(): void {
    this.#all.delete(this.#self);
    if (this.#all.size === 0) this.#paths.delete(this.#path);
    for (const sibling of this.#all) sibling.wake();
  }
}
