import { expect, it } from "vitest";
import { type Logger, safeLogger } from "../../src/diagnostics/logger.ts";

it("safeLogger() calls the logger, and ignores its exceptions and rejections", async () => {
  const called: string[] = [];
  const broken =
    (level: string) =>
    (message: string): unknown => {
      called.push(`${level} ${message}`);
      if (level === "info") return Promise.reject(new Error("later"));
      throw new Error("at once");
    };
  const levels: Readonly<Record<keyof Logger, (message: string) => unknown>> = {
    debug: broken("debug"),
    info: broken("info"),
    warn: broken("warn"),
    error: broken("error"),
  };
  const logger = safeLogger(levels);
  for (const level of ["debug", "info", "warn", "error"] as const) logger[level]("hello");
  expect(called).toEqual(["debug hello", "info hello", "warn hello", "error hello"]);
  // An unhandled rejection would fail the run.
  await new Promise((resolve) => setImmediate(resolve));
});
