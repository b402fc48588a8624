import { expect, test, vi } from "vitest";
import { processLogger, routine } from "../../src/diagnostics/default-logger.ts";
import { silentLogger } from "../../src/diagnostics/logger.ts";
import { errorObserver, lineLogger, warnWithKind } from "../../src/diagnostics/logger-adapters.ts";

test("an observed default logger still receives no routine warnings", () => {
  expect(routine(errorObserver(() => {})(processLogger()))).toBe(silentLogger);
});

test("an observed lineLogger() still receives the kind of a warning, and no routine warnings", () => {
  const write = vi.fn<Parameters<typeof lineLogger>[0]>();
  const logger = errorObserver(() => {})(lineLogger(write));
  routine(logger).warn("connection lost");
  warnWithKind(logger, "outage-ended", "connected");
  expect(write.mock.calls).toEqual([["connected", { kind: "outage-ended" }]]);
});

test("errorObserver() wraps a logger once, so that its clients share the limits on warnings", () => {
  const observe = errorObserver(() => {});
  const wrapper = observe(silentLogger);
  expect(observe(silentLogger)).toBe(wrapper);
  expect(observe(wrapper)).toBe(wrapper);
});
