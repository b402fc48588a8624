import type { Operation, Reply } from "@quorate/protocol";
import { pause } from "../async/abort.ts";
import { inBackground } from "../diagnostics/callers.ts";
import { NoNodeError } from "../errors/server-errors.ts";
import { parentPath, prefixesOf } from "../znode/path.ts";
import { listSiblings } from "./list-ephemerals.ts";
import { deleteIfOrphaned, type ResumedSession } from "./revived-ephemerals.ts";

/** The checks last a minute. The leader drops a member that pauses for `syncLimit` ticks, usually 10 s. */
const checksPerCreate = 12;
const checkIntervalMs = 5_000;

/**
 * The session's ephemeral creates whose responses were lost. A paused member can apply one after the client has found
 * it missing: if an abandoned ConnectRequest gives the member the session back (ZOOKEEPER-710), or if it is an observer
 * of the client's new server. The client is not notified, so it polls for such znodes and deletes them.
 */
export class LostCreates {
  readonly #session: ResumedSession;
  /** The remaining checks, by requested server path. */
  readonly #checks = new Map<string, number>();

  constructor(session: ResumedSession) {
    this.#session = session;
  }

  add(path: string): void {
    if (this.#checks.size === 0) void inBackground(() => this.#poll());
    this.#checks.set(path, checksPerCreate);
  }

  /** Whether one of the creates can result in a znode at `path`. */
  mayCreate(path: string): boolean {
    return [path, ...prefixesOf(path)].some((requested) => this.#checks.has(requested));
  }

  /** Updates the ledger from a read of such a path. An outdated entry would pass a late znode off as a live one. */
  observe({ path }: Operation<"exists">, reply: Promise<Reply<"exists">>): void {
    if (!this.#checks.has(path)) return;
    const { ephemerals, sessionId } = this.#session;
    reply.then(
      ({ stat }) => stat.ephemeralOwner !== sessionId && ephemerals.foundMissing(path),
      (error) => error instanceof NoNodeError && ephemerals.foundMissing(path),
    );
  }

  async #poll(): Promise<void> {
    const session = this.#session;
    do {
      await pause(checkIntervalMs, session.signal);
      if (!session.connected) continue;
      // The next check retries a failure.
      await Promise.allSettled(this.#list().map(async (listing) => this.#deleteLate(await listing)));
      for (const [path, checks] of this.#checks) {
        if (checks > 1) this.#checks.set(path, checks - 1);
        else this.#checks.delete(path);
      }
    } while (this.#checks.size > 0 && !session.signal.aborted);
  }

  /** Without `getEphemerals`, each directory has its own listing, so that an unreadable one hides no other. */
  #list(): Promise<readonly string[]>[] {
    const session = this.#session;
    if (session.capabilities.has("ephemerals")) {
      return [session.request({ op: "getEphemerals", prefixPath: "/" }).then(({ ephemerals }) => ephemerals)];
    }
    const byDirectory = new Map([...this.#checks.keys()].map((path) => [parentPath(path), path]));
    return [...byDirectory.values()].map((path) => listSiblings(session, [path]));
  }

  async #deleteLate(existing: readonly string[]): Promise<void> {
    const late = existing.filter((path) => this.mayCreate(path) && !this.#session.ephemerals.mayOwn(path));
    await Promise.all(late.map((path) => deleteIfOrphaned(this.#session, path, "late")));
  }
}
