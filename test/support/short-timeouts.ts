/** Makes a failing unit test report within seconds. Only `npm run test:unit` and watch mode load this file. */
import { expect, vi } from "vitest";

/** These files have tests that take several seconds to pass, so they keep the long timeouts. */
const slowFiles = [
  "box-office/test/box-office.embedded",
  "config/test/limits/bad-writes",
  "config/test/watcher/snapshot",
  "core/test/wire/outages",
  "inspector/test/inspection/diagnosis",
  "quorate/test/cli/connection",
  "quorate/test/commands/check",
  "quorate/test/commands/queue",
  "sync/test/many-callers",
  "sync/test/queue/limits",
  "testing/test/embedded/vitest-fixture",
  "tooling/tiers",
];

if (slowFiles.some((file) => expect.getState().testPath?.endsWith(`/${file}.test.ts`))) {
  delete process.env["QUORATE_EVENTUALLY_MS"];
} else {
  process.env["QUORATE_EVENTUALLY_MS"] = "4000";
  vi.setConfig({ testTimeout: 6_000, hookTimeout: 6_000 });
}
