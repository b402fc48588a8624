import { vi } from "vitest";
import type { FakeDriver } from "./fake-driver.ts";
import { trackSettled } from "./turns.ts";

/** Advances the fake timers, and serves requests until the client is idle. */
export async function serveUntilIdle(driver: FakeDriver, elapsedMs = 0): Promise<void> {
  await vi.advanceTimersByTimeAsync(elapsedMs);
  do {
    await driver.session.serve();
    await vi.advanceTimersByTimeAsync(0);
  } while (driver.session.open.length > 0);
}

/** Serves the requests of a call, and returns its result. */
export async function serveCall<T>(driver: FakeDriver, call: Promise<T>): Promise<T> {
  const [result] = await Promise.all([call, serveUntilIdle(driver)]);
  return result;
}

export interface Consumer<T> {
  readonly loop: ReturnType<typeof trackSettled<void>>;
  /** Calls `serveUntilIdle()`, and returns the items that were yielded since the last call. */
  take(elapsedMs?: number): Promise<T[]>;
}

/** Runs a `for await` loop in the background. */
export function consume<T>(driver: FakeDriver, iterable: AsyncIterable<T>): Consumer<T> {
  const items: T[] = [];
  const read = async (): Promise<void> => {
    for await (const item of iterable) items.push(item);
  };
  return {
    loop: trackSettled(read()),
    async take(elapsedMs) {
      await serveUntilIdle(driver, elapsedMs);
      return items.splice(0);
    },
  };
}
