import type { Session, Stat } from "@quorate/core";
import { joinPath, type NodeLease, nodeName, seenZxid } from "@quorate/core/internal";
import { retryOnConnectionLoss, sortContenders, type WaitQueue } from "@quorate/core/recipe";

/**
 * The fencing tokens of all tasks that hold the lock one after the other under one znode. Other contenders use the `czxid` of their own znodes
 * as tokens. So these tokens lie between the `czxid` of this znode and that of the next one: the ensemble has given these numbers to other
 * writes.
 */
export class TokenRange {
  readonly #session: Session;
  readonly #line: WaitQueue;
  readonly #name: string;
  /** The newest token that was taken. */
  #last: bigint;
  /** No contender behind the znode has a token up to this one, or ever will. */
  #end: bigint;
  #isKnown = false;
  readonly #reserved: Promise<void> | undefined;

  /** @param reserved settles when the answers to `reserveTokens()` have arrived */
  constructor(
    session: Session,
    line: WaitQueue,
    { path, fencingToken }: NodeLease,
    reserved: Promise<void> | undefined,
  ) {
    this.#reserved = reserved;
    this.#session = session;
    this.#line = line;
    this.#name = nodeName(path);
    this.#last = fencingToken - 1n;
    this.#end = fencingToken;
  }

  /** The newest token that was taken. Before the first one, a number that is smaller than all of them. */
  get last(): bigint {
    return this.#last;
  }

  /** Takes a token that is greater than all before. Call it only if `hasNext()` says that there is one. */
  take(): bigint {
    this.#last++;
    return this.#last;
  }

  /** Looks for more tokens, once, when none is left. A task that lines up with a new znode gets a token in any case. */
  async hasNext(): Promise<boolean> {
    if (this.#last === this.#end && !this.#isKnown) {
      this.#isKnown = true;
      // If the failure is the session's end, the lease itself reports it.
      this.#end = await this.#lookForEnd().catch(() => this.#end);
    }
    return this.#last < this.#end;
  }

  async #lookForEnd(): Promise<bigint> {
    const { directory, marker, others = [] } = this.#line;
    await this.#reserved;
    // This number comes before the listing, which is at least as new. So a contender that is missing in the listing has a greater number.
    const seen = seenZxid(this.#session) ?? this.#end;
    const names = await retryOnConnectionLoss(() => this.#session.children(directory));
    const contenders = sortContenders(names, marker, ...others);
    const own = contenders.findIndex(({ name }) => name === this.#name);
    if (own === -1) return this.#end;
    const next = contenders[own + 1];
    if (next === undefined) return seen;
    const statOf = (name: string): Promise<Stat | undefined> =>
      retryOnConnectionLoss(() => this.#session.exists(joinPath(directory, name)));
    const stat = await statOf(next.name);
    if (stat === undefined) return this.#end;
    // An unprotected name repeats in a recreated directory, with a czxid above the tokens of the holders there.
    const isSameDirectory = next.name.startsWith("_c_") || (await statOf(this.#name)) !== undefined;
    return isSameDirectory ? stat.czxid - 1n : this.#end;
  }
}

/**
 * Makes the ensemble spend this many numbers on writes that change nothing. They become tokens for the tasks that share the znode created
 * before.
 *
 * @returns resolves when all writes are answered
 */
export async function reserveTokens(session: Session, { directory }: WaitQueue, count: number): Promise<void> {
  const write = (): Promise<void> => session.sync(directory, { quorum: true });
  await Promise.allSettled(Array.from({ length: count }, write));
}
