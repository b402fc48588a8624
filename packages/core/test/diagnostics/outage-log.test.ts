import { expect, it, onTestFinished, vi } from "vitest";
import { silentLogger } from "../../src/diagnostics/logger.ts";
import { warnPerAttempt } from "../../src/diagnostics/outage-log.ts";

it("warnPerAttempt() warns once a minute for each of five reasons, and logs the rest at debug", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const logger = { ...silentLogger, debug: vi.fn(), warn: vi.fn() };
  for (const cause of "aabcdefg") warnPerAttempt(logger, "authentication failed", { cause });
  vi.advanceTimersByTime(60_000);
  warnPerAttempt(logger, "authentication failed", { cause: "a" });
  const causes = (calls: unknown[][]): string => calls.map((call) => (call[1] as { cause: string }).cause).join("");
  expect([causes(logger.warn.mock.calls), causes(logger.debug.mock.calls)]).toEqual(["abcdea", "afg"]);
});
