import { type Lease, NodeExistsError, NoNodeError, type Session } from "@quorate/core";
import { catchNoAuth, deleteOwnNode, joinPath, nodeName, parentPath, pause } from "@quorate/core/internal";
import { ignoreNoNode, retryOnConnectionLoss } from "@quorate/core/recipe";

/** The mark stands beside the contenders. It is no contender's name, and Curator sorts it behind all of them. */
const markName = "held";

/**
 * A persistent znode that exists while somebody holds the lock, and that stays behind if the holder is lost. The holder makes it, and removes it
 * together with its own znode in one transaction. A contender that finds another's mark knows that nobody gave the lock back.
 */
export class HoldMark {
  readonly #session: Session;
  readonly #holderPath: string;
  readonly #path: string;
  #isMade = false;

  constructor(session: Session, holderPath: string) {
    this.#session = session;
    this.#holderPath = holderPath;
    this.#path = joinPath(parentPath(holderPath), markName);
  }

  /**
   * Makes the mark. If another holder left one behind, waits first and takes that one over.
   *
   * @throws LeaseLostError; the signal's reason; the session's end; the server's refusal
   */
  async make(
    lease: Lease,
    { delayMs, signal }: { readonly delayMs: number; readonly signal: AbortSignal | undefined },
  ): Promise<void> {
    let isOurs = await this.#create(lease);
    while (!isOurs) {
      await pauseWhileHeld(lease, delayMs, signal);
      // Another client may have removed the mark meanwhile.
      isOurs = (await this.#takeOver(lease)) || (await this.#create(lease));
    }
    this.#isMade = true;
    signal?.throwIfAborted();
  }

  /** Gives the lock back, together with the mark if it was made. */
  async leave(): Promise<void> {
    const path = this.#holderPath;
    if (!this.#isMade) return deleteOwnNode(this.#session, path);
    try {
      await retryOnConnectionLoss(() => this.#session.transaction().delete(path).delete(this.#path).commit());
    } catch (error) {
      // The holder's znode is gone. Either this very transaction deleted it, or it was lost and the mark must stay to tell of that.
      if (this.#session.signal.aborted || (error instanceof NoNodeError && error.index === 0)) return;
      if (!(error instanceof NoNodeError)) throw error;
      await deleteOwnNode(this.#session, path);
    }
  }

  /** @returns false if there is none */
  async #takeOver(lease: Lease): Promise<boolean> {
    // The lost holder may have closed its mark to others, but all contenders may delete and create here. So this makes a new one.
    const taking = retryOnConnectionLoss(() =>
      lease.transaction().delete(this.#path).create(this.#path, nodeName(this.#holderPath)).commit(),
    );
    return (await ignoreNoNode(taking)) !== undefined;
  }

  /** @returns false if another holder left its mark behind */
  async #create(lease: Lease): Promise<boolean> {
    try {
      await retryOnConnectionLoss(() => lease.transaction().create(this.#path, nodeName(this.#holderPath)).commit());
      return true;
    } catch (error) {
      if (!(error instanceof NodeExistsError)) throw error;
      // The mark is ours if the answer to its creation was lost.
      const reading = retryOnConnectionLoss(() => this.#session.get(this.#path));
      const mark = await ignoreNoNode(catchNoAuth(reading));
      return typeof mark === "object" && Buffer.from(mark.data ?? []).toString() === nodeName(this.#holderPath);
    }
  }
}

async function pauseWhileHeld(lease: Lease, delayMs: number, signal: AbortSignal | undefined): Promise<void> {
  signal?.throwIfAborted();
  lease.assertHeld();
  await pause(delayMs, signal, lease.signal);
  signal?.throwIfAborted();
  lease.assertHeld();
}
