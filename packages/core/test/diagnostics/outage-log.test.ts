import { expect, it, onTestFinished, vi } from "vitest";
import { testLogger } from "../../../../test/support/logger.ts";
import { warnPerAttempt } from "../../src/diagnostics/outage-log.ts";

it("warnPerAttempt() warns once a minute for each of five reasons, and logs the rest at debug", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const logger = testLogger({ debug: vi.fn(), warn: vi.fn() });
  for (const cause of "aabcdefg") warnPerAttempt(logger, "authentication failed", { cause });
  vi.advanceTimersByTime(60_000);
  warnPerAttempt(logger, "authentication failed", { cause: "a" });
  const causes = (calls: unknown[][]): string => calls.map((call) => (call[1] as { cause: string }).cause).join("");
  expect([causes(logger.warn.mock.calls), causes(logger.debug.mock.calls)]).toEqual(["abcdea", "afg"]);
});

it("warnPerAttempt() counts the minute of each warning from that warning", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const logger = testLogger({ warn: vi.fn() });
  warnPerAttempt(logger, "a", {});
  vi.advanceTimersByTime(59_000);
  warnPerAttempt(logger, "b", {});
  vi.advanceTimersByTime(1_000);
  for (const message of "ab") warnPerAttempt(logger, message, {});
  expect(logger.warn.mock.calls.map(([message]) => message)).toEqual(["a", "b", "a"]);
});

it("warnPerAttempt() warns of at most 100 different messages in a minute", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const logger = testLogger({ warn: vi.fn() });
  for (let index = 0; index < 200; index++) warnPerAttempt(logger, `zk${index} rejected the login`, {});
  expect(logger.warn).toHaveBeenCalledTimes(100);
});
