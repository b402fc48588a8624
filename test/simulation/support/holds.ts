import assert from "node:assert/strict";
import { type Lease, QuorateError } from "@quorate/core";
import type { World } from "@quorate/testing/simulation";
import { calmMs } from "./storm.ts";

/**
 * The interval from the first to the last action under a lease. The lease counts as held throughout, even if its
 * process was paused.
 */
export interface Hold {
  readonly name: string;
  readonly token: bigint;
  readonly permits: number;
  /** The holder's session, if the scenario names it. */
  readonly sessionId: bigint | undefined;
  readonly from: number;
  to: number;
}

interface ActOptions {
  readonly ms?: number;
  readonly permits?: number;
  readonly sessionId?: bigint | undefined;
}

/** Records the actions that holders took while their leases were valid. */
export class Holds {
  readonly all: Hold[] = [];
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  /** Acts repeatedly, as long as the lease is valid. */
  async act(
    name: string,
    lease: Pick<Lease, "assertHeld" | "fencingToken">,
    { ms = drawnMs(this.#world), permits = 1, sessionId }: ActOptions = {},
  ): Promise<void> {
    const { now } = this.#world;
    let hold: Hold | undefined;
    const endsAt = performance.now() + ms;
    try {
      for (;;) {
        lease.assertHeld();
        if (hold === undefined) {
          hold = { name, token: lease.fencingToken, permits, sessionId, from: now, to: now };
          this.all.push(hold);
        }
        hold.to = this.#world.now;
        const leftMs = endsAt - performance.now();
        if (leftMs <= 0) return;
        await new Promise((resolve) => setTimeout(resolve, Math.min(leftMs, 200)));
      }
    } catch (error) {
      if (!QuorateError.isQuorateError(error) || error.code !== "LEASE_LOST") throw error;
    }
  }

  /** The holds that overlapped although they exclude each other. */
  clashes(mayShare: (hold: Hold, others: readonly Hold[]) => boolean = () => false): readonly string[] {
    return this.all.flatMap((hold) => {
      const others = this.all.filter((other) => other !== hold && other.from <= hold.from && hold.from < other.to);
      if (others.length === 0 || mayShare(hold, others)) return [];
      return [`${[hold, ...others].map(({ name }) => name).join(" and ")} at ${hold.from} ms`];
    });
  }

  /** Throws unless the fencing token increased with each hold. */
  assertOrder(): void {
    const smaller = this.all.filter(({ token }, index) => token <= (this.all[index - 1]?.token ?? -1n));
    assert.deepEqual(smaller, [], "fencing tokens did not increase");
  }

  /** Throws unless each of these processes held the lock again after the faults. */
  assertTurnOf(names: readonly string[]): void {
    const served = new Set(this.all.filter(({ from }) => from > calmMs).map(({ name }) => name));
    assert.deepEqual(
      names.filter((name) => !served.has(name)),
      [],
      "did not acquire after the faults",
    );
  }
}

/**
 * Most holds are short, but some outlast a session. After the faults all are short, so that every process acquires
 * soon.
 */
function drawnMs({ now }: World): number {
  return now < calmMs ? 6_000 * Math.random() ** 4 : 300 * Math.random();
}
