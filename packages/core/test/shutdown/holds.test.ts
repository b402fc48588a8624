import { expect, test, vi } from "vitest";
import { forgetHold, Holds } from "../../src/shutdown/holds.ts";

/** Counts how often a shutdown checks a hold, while each of the lifelong holders makes a last write under a second lock. */
async function checksFor(holders: number): Promise<number> {
  const holds = new Holds(new Promise(() => {}));
  let checks = 0;
  const acquire = (name: string, requestStop: () => void): (() => void) => {
    let validUntil = Number.POSITIVE_INFINITY;
    const lease = { [Symbol.asyncDispose]: async () => {} };
    const validity = (): number => {
      checks++;
      return validUntil;
    };
    void holds.add(name, lease, validity, { requestStop, isListening: () => true });
    return () => {
      validUntil = 0;
      forgetHold(lease);
    };
  };
  let stopped = 0;
  for (let index = 0; index < holders; index++) {
    const stop = async (): Promise<void> => {
      const releaseState = await holds.begin(async () => acquire(`lock /state/${index}`, () => {}));
      releaseState();
      release();
      stopped++;
    };
    const release = acquire(`lock /tenants/${index}`, () => void stop());
  }
  vi.advanceTimersByTime(60_000);
  holds.startShutdown(28_000);
  await Promise.all([holds.end(() => 27_000), vi.advanceTimersByTimeAsync(100)]);
  expect(stopped).toBe(holders);
  return checks;
}

test("the last writes of lifelong holders cost a shutdown linear time", async ({ onTestFinished }) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  expect(await checksFor(400)).toBeLessThan(5 * (await checksFor(100)));
});
