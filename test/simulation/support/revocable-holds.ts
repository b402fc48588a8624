import assert from "node:assert/strict";
import { type Client, type Lease, QuorateError } from "@quorate/core";
import { textOf } from "./data-losses.ts";
import type { Deployment } from "./deployment.ts";
import { type Hold, Holds } from "./holds.ts";

/** A holder learns of the removal of its znode within its session timeout. */
const noticeMs = 3_000;

type HeldLease = Pick<Lease, "assertHeld" | "fencingToken" | "transaction">;

/** Holds whose znodes an operator or a restore may remove. */
export class RevocableHolds extends Holds {
  readonly #deployment: Deployment;

  constructor(deployment: Deployment) {
    super(deployment.world);
    this.#deployment = deployment;
  }

  /** Works under the lease, and ends with a fenced write that `checkFences()` judges. */
  async work(
    name: string,
    client: Client,
    lease: HeldLease,
    options: { ms?: number; permits?: number } = {},
  ): Promise<void> {
    const sessionId = client.session?.id;
    if (!isHeld(lease)) return;
    await this.act(name, lease, { ...options, sessionId });
    try {
      await lease.transaction().set("/", `${sessionId} ${lease.fencingToken}`).commit();
    } catch (error) {
      if (!QuorateError.isQuorateError(error)) throw error;
    }
  }

  /** Throws unless holds overlapped only after the removal of a holder's znode, and that holder stopped soon. */
  assertExclusive(mayShare?: (hold: Hold, others: readonly Hold[]) => boolean): void {
    const { world, losses } = this.#deployment;
    const valid = new Holds(world);
    for (const hold of this.all) {
      const { firstAt = Infinity, lastAt = Infinity } = losses.removalOf(hold.sessionId, hold.token) ?? {};
      assert.ok(hold.to <= lastAt + noticeMs, `${hold.name} held until ${hold.to}, without a znode since ${lastAt}`);
      // The token of several permits names only one of their znodes.
      const revokedAt = hold.permits > 1 ? losses.firstRemovalAfter(hold.sessionId, hold.token) : firstAt;
      if (hold.from < revokedAt) valid.all.push({ ...hold, to: Math.min(hold.to, revokedAt) });
    }
    assert.deepEqual(valid.clashes(mayShare), []);
  }
}

/** Fails the run if the servers apply a fenced write of `work()` while its holder has no znode. */
export function checkFences({ zookeeper, losses }: Deployment): void {
  zookeeper.onCommit(({ kind, zxid, znodes }) => {
    const root = znodes.get("/");
    if (kind !== "transaction" || root?.stat().mzxid !== zxid) return;
    assert.ok(losses.exists(textOf(root)), "a fenced write was applied without its holder's znode");
  });
}

export function isHeld(lease: Pick<Lease, "assertHeld">): boolean {
  try {
    lease.assertHeld();
    return true;
  } catch {
    return false;
  }
}
