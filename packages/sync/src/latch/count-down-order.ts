import type { Session } from "@quorate/core";
import { catchNoAuth, forgetOldest, joinPath, readInOrder, sessionLocal } from "@quorate/core/internal";
import { ignoreNoNode } from "@quorate/core/recipe";

/** The czxids of count-downs, by id. */
type Czxids = ReadonlyMap<string, bigint>;

const maxLatches = 8;
const readsPerBatch = 200;

/** The orders of the latches that a session has ranked most recently. */
const ordersOf = sessionLocal(() => new Map<string, CountDownOrder>());

/**
 * The position of a count-down among those of its latch, from 1, in the order in which the servers applied them.
 *
 * @returns undefined if the latch has been reset or deleted since the count-down
 */
export async function rankOf(session: Session, path: string, id: string, czxid: bigint): Promise<number | undefined> {
  const orders = ordersOf(session);
  const order = orders.get(path) ?? new CountDownOrder(session, path);
  orders.delete(path);
  orders.set(path, order);
  forgetOldest(orders, maxLatches);
  const czxids = await order.including(id, czxid);
  return czxids && [...czxids.values()].filter((other) => other <= czxid).length;
}

/** Reads each count-down of a latch only once. Otherwise n overlapping calls would send n² requests. */
class CountDownOrder {
  readonly #session: Session;
  readonly #path: string;
  /** Changes when the latch is reset or recreated, after which an id can have another czxid. */
  #mzxid: bigint | undefined;
  #known: Czxids = new Map();
  #reading: Promise<void> | undefined;

  constructor(session: Session, path: string) {
    this.#session = session;
    this.#path = path;
  }

  /** All count-downs up to this one, and possibly later ones. Undefined if it no longer exists. */
  async including(id: string, czxid: bigint): Promise<Czxids | undefined> {
    // The first read may have been in flight before the count-down.
    for (let reads = 0; reads < 2 && this.#known.get(id) !== czxid; reads++) {
      this.#reading ??= this.#read().finally(() => {
        this.#reading = undefined;
      });
      await this.#reading;
    }
    return this.#known.get(id) === czxid ? this.#known : undefined;
  }

  async #read(): Promise<void> {
    const session = this.#session;
    const [children, latch] = await readInOrder(session, [
      () => ignoreNoNode(session.children(this.#path)),
      () => session.exists(this.#path),
    ]);
    if (children === undefined || latch === undefined) return;
    const czxids = new Map(latch.mzxid === this.#mzxid ? this.#known : []);
    const ids = children.filter((id) => !czxids.has(id));
    for (let start = 0; start < ids.length; start += readsPerBatch) {
      const batch = ids.slice(start, start + readsPerBatch);
      const stats = await Promise.all(batch.map((id) => catchNoAuth(session.exists(joinPath(this.#path, id)))));
      for (const [index, stat] of stats.entries()) {
        // The latch was reset after the listing.
        if (stat === undefined) return;
        // An unreadable count-down ranks first, so that the last call still reaches 0.
        czxids.set(batch[index] as string, stat === "unreadable" ? 0n : stat.czxid);
      }
    }
    this.#mzxid = latch.mzxid;
    this.#known = czxids;
  }
}
