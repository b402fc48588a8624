/** Makes a failing unit test report within seconds. Only `npm run test:unit` and watch mode load this file. */
import { expect, vi } from "vitest";

const timeoutMs = expect.getState().testPath?.endsWith(".extended.test.ts") ? 30_000 : 6_000;
process.env["QUORATE_EVENTUALLY_MS"] = String((timeoutMs * 2) / 3);
vi.setConfig({ testTimeout: timeoutMs, hookTimeout: timeoutMs });
