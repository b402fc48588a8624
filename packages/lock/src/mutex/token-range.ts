import type { Session, Stat } from "@quorate/core";
import { joinPath, nodeName, seenZxid } from "@quorate/core/internal";
import { type NodeLease, retryInSession, sortContenders, type WaitQueue } from "@quorate/core/recipe";

/**
 * The fencing tokens of the tasks that hold the lock under one znode. Every other contender uses the `czxid` of its own
 * znode as its token. So the zxids between this znode's `czxid` and the next contender's are free to use: the ensemble
 * assigned them to other writes.
 */
export class TokenRange {
  readonly #session: Session;
  readonly #queue: WaitQueue;
  readonly #name: string;
  /** The last token that was taken. */
  #last: bigint;
  /** The end of the range, inclusive. Every later contender has a higher token. */
  #end: bigint;
  #isEndKnown = false;
  readonly #reserved: Promise<void> | undefined;

  /** @param reserved resolves when the writes of `reserveTokens()` have completed */
  constructor(
    session: Session,
    queue: WaitQueue,
    { path, fencingToken }: NodeLease,
    reserved: Promise<void> | undefined,
  ) {
    this.#reserved = reserved;
    this.#session = session;
    this.#queue = queue;
    this.#name = nodeName(path);
    this.#last = fencingToken - 1n;
    this.#end = fencingToken;
  }

  /** The last token that was taken. Initially one less than the first token. */
  get last(): bigint {
    return this.#last;
  }

  /** Takes the next token. Call it only after `hasNext()` has returned true. */
  take(): bigint {
    this.#last++;
    return this.#last;
  }

  /**
   * Whether a token is left. When the first token is used up, it looks up the end of the range once. A new znode always
   * provides a token.
   */
  async hasNext(): Promise<boolean> {
    if (this.#last === this.#end && !this.#isEndKnown) {
      this.#isEndKnown = true;
      // If the session has ended, the lease itself reports that.
      this.#end = await this.#findEnd().catch(() => this.#end);
    }
    return this.#last < this.#end;
  }

  async #findEnd(): Promise<bigint> {
    const { directory, marker, others = [] } = this.#queue;
    await this.#reserved;
    // Read the zxid before the listing, which is at least as recent. A contender that is missing from the listing then
    // has a higher czxid.
    const seen = seenZxid(this.#session);
    const names = await retryInSession(this.#session, () => this.#session.children(directory));
    const contenders = sortContenders(names, marker, ...others);
    const ownIndex = contenders.findIndex(({ name }) => name === this.#name);
    if (ownIndex === -1) return this.#end;
    const next = contenders[ownIndex + 1];
    if (next === undefined) return seen;
    const statOf = (name: string): Promise<Stat | undefined> =>
      retryInSession(this.#session, () => this.#session.exists(joinPath(directory, name)));
    const stat = await statOf(next.name);
    if (stat === undefined) return this.#end;
    // The directory may have been recreated since the listing. A name without a UUID can then belong to a new znode,
    // whose czxid is above the tokens of other holders. If our own znode still exists, that has not happened.
    const isSameDirectory = next.name.startsWith("_c_") || (await statOf(this.#name)) !== undefined;
    return isSameDirectory ? stat.czxid - 1n : this.#end;
  }
}

/**
 * Makes the ensemble spend `count` zxids on no-op writes. They become tokens for the tasks that share the znode that
 * was just created.
 *
 * @returns a promise that resolves when all writes have settled
 */
export async function reserveTokens(session: Session, { directory }: WaitQueue, count: number): Promise<void> {
  const write = (): Promise<void> => session.sync(directory, { quorum: true });
  await Promise.allSettled(Array.from({ length: count }, write));
}
