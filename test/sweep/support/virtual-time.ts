import { setImmediate as realSetImmediate } from "node:timers";
import { systemRandom } from "@quorate/core";
import { vi } from "vitest";
import { sleep } from "../../support/sleep.ts";

/** Kept now, because fake timers replace the export. */
const onNextTurn = realSetImmediate;

/** The virtual time after which a run counts as hung. */
const maxRunMs = 180_000;

/** The number of event loop turns after which a run counts as a busy loop. */
const maxTurns = 10_000;

let turnsOfAllRuns = 0;

/** A number that changes with each turn of the event loop. */
export function currentTurn(): number {
  return turnsOfAllRuns;
}

/** Polls with a growing interval. @returns false if the condition is still false after a minute */
export async function poll(condition: () => boolean | Promise<boolean>): Promise<boolean> {
  const deadline = performance.now() + 60_000;
  for (let delayMs = 10; !(await condition()); delayMs = Math.min(4 * delayMs, 2_000)) {
    if (performance.now() > deadline) return false;
    await sleep(delayMs);
  }
  return true;
}

export interface Program {
  play(): Promise<void>;
  /** Names the calls that are pending. */
  describePending(): string;
  /** Cuts off the clients that a failed run leaves behind. */
  stop(): void;
}

/**
 * Runs a program reproducibly: with seeded randomness, and with fake timers that advance whenever no bytes are in
 * flight. `simulate()` cannot do this, because the embedded server's transport delivers bytes on real turns of the
 * event loop.
 */
export async function inVirtualTime(program: Program): Promise<void> {
  const realRandom = { ...systemRandom };
  Object.assign(systemRandom, seededRandom());
  vi.useFakeTimers({ now: Date.UTC(2026, 0, 1) });
  try {
    await new Promise<void>((resolve, reject) => {
      let isOver = false;
      let turns = 0;
      const turn = (): void => {
        if (isOver) return;
        turnsOfAllRuns++;
        if (++turns > maxTurns) return reject(new Error(`busy loop: ${program.describePending()}`));
        if (performance.now() > maxRunMs) return reject(new Error(`never settles: ${program.describePending()}`));
        try {
          if (!process.getActiveResourcesInfo().includes("Immediate")) vi.advanceTimersToNextTimer();
          onNextTurn(turn);
        } catch (error) {
          reject(error);
        }
      };
      program
        .play()
        .finally(() => {
          isOver = true;
        })
        .then(resolve, reject);
      onNextTurn(turn);
    });
  } finally {
    program.stop();
    for (let turns = 0; turns < 100 && process.getActiveResourcesInfo().includes("Immediate"); turns++) {
      await new Promise((resolve) => onNextTurn(resolve));
    }
    vi.clearAllTimers();
    vi.useRealTimers();
    Object.assign(systemRandom, realRandom);
  }
}

/** @param seed from 1 to 2^31 - 2 */
export function seededRandom(seed = 1): typeof systemRandom {
  let state = seed;
  const next = (): number => (state = (state * 48_271) % 2_147_483_647);
  const hex = (): string => next().toString(16).padStart(8, "0");
  return {
    float: () => next() / 2_147_483_647,
    uuid: () => `${hex()}-0000-4000-8000-0000${hex()}`,
  };
}
