import type { Acl, Client } from "@quorate/core";
import { CreateMode, type Operation } from "@quorate/protocol";

type Create = Operation<"create">;

/**
 * Makes the other client store the same data as the client under test: at a neighbouring path from the start of the
 * fault, and at the same path as soon as the caller has finished and the path is free. Neither a similar name nor equal
 * data proves that a znode is the client's own.
 */
export class Neighbour {
  /** The znodes that the other client has created. */
  readonly paths: string[] = [];
  readonly #other: Client;
  readonly #acl: readonly Acl[];
  readonly #pattern: RegExp | undefined;
  readonly #onCreated: (path: string) => void;
  readonly #creates = new Map<string, Create>();
  #phase: "waiting" | "neighbouring" | "competing" | "closed" = "waiting";

  constructor(other: Client, acl: readonly Acl[], pattern: RegExp | undefined, onCreated: (path: string) => void) {
    this.#other = other;
    this.#acl = acl;
    this.#pattern = pattern;
    this.#onCreated = onCreated;
  }

  /** Call for each request of the client under test. @param path the request's path without the chroot */
  observe(operation: Operation, path: string): void {
    if (this.#pattern?.test(path) !== true) return;
    if (operation.op.startsWith("create")) this.#creates.set(path, operation as Create);
    else if (operation.op === "setData" && this.#creates.has(path)) {
      this.#creates.set(path, { ...(this.#creates.get(path) as Create), data: operation.data });
    }
    // The server receives these creates right after the request, which may free the path.
    this.#createAll();
  }

  start(): void {
    if (this.#phase === "waiting") this.#phase = "neighbouring";
    this.#createAll();
  }

  /** Call when the caller has finished. Until then, a recipe may rightly take the path over. */
  compete(): void {
    if (this.#phase === "neighbouring") this.#phase = "competing";
    this.#createAll();
  }

  async close(): Promise<void> {
    this.#phase = "closed";
    for (const path of this.paths) if (await this.#other.exists(path)) await this.#other.delete(path);
  }

  #createAll(): void {
    if (this.#phase === "waiting" || this.#phase === "closed") return;
    for (const [path, create] of this.#creates) {
      // The UUID of a protected create does prove ownership.
      const isProtected = path.includes("/_c_");
      this.#create(`${path.replace(/_c_.{8}/, "_c_ffffffff")}0000000009`, create);
      if (this.#phase === "competing" && !isProtected) this.#create(path, create);
    }
  }

  #create(path: string, { data, flags }: Create): void {
    if (this.paths.includes(path)) return;
    const mode =
      flags === CreateMode.ephemeral || flags === CreateMode.ephemeralSequential ? "ephemeral" : "persistent";
    this.#other.create(path, data, { mode, acl: this.#acl, parents: true }).then(
      () => {
        this.paths.push(path);
        this.#onCreated(path);
      },
      // The path is not free.
      () => {},
    );
  }
}
