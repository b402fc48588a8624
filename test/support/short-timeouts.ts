/** Makes a failing unit test report within seconds. Only `npm run test:unit` and watch mode load this file. */
import { expect, vi } from "vitest";

/** These files have tests that take several seconds to pass, so they get 30 s. */
const slowFiles = [
  "box-office/test/box-office.embedded",
  "config/test/limits/bad-writes",
  "config/test/watcher/snapshot",
  "core/test/wire/outages",
  "inspector/test/inspection/diagnosis",
  "quorate/test/cli/breaking-connection",
  "quorate/test/cli/connection",
  "quorate/test/commands/check",
  "quorate/test/commands/queue",
  "sync/test/many-callers",
  "sync/test/queue/limits",
  "testing/test/embedded/vitest-fixture",
  "tooling/swallowed-assertions",
  "tooling/tiers",
];

const isSlow = slowFiles.some((file) => expect.getState().testPath?.endsWith(`/${file}.test.ts`));
const timeoutMs = isSlow ? 30_000 : 6_000;
process.env["QUORATE_EVENTUALLY_MS"] = String((timeoutMs * 2) / 3);
vi.setConfig({ testTimeout: timeoutMs, hookTimeout: timeoutMs });
