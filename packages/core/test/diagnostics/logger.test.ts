import { Console } from "node:console";
import { inspect } from "node:util";
import { expect, it, vi } from "vitest";
import { rateLimitedLogger } from "../../src/diagnostics/default-logger.ts";
import { type Logger, safeLogger, silentLogger } from "../../src/diagnostics/logger.ts";
import { resolveLogger } from "../../src/diagnostics/logger-adapters.ts";

it.for([
  ["/a%3Ftoken%3Dx('y and /b%3fa%3d1+2%26token%3dx: failed", "/a%3F... and /b%3F...: failed"],
  ["/locks/a%3Fb%3D1/lock-1; retrying", "/locks/a%3F.../lock-1; retrying"],
  ["/why%3Fnot/a%3Db failed", "/why%3Fnot/a%3Db failed"],
] as const)("safeLogger() logs %s as %s", ([text, shown]) => {
  const warn = vi.fn();
  safeLogger({ ...silentLogger, warn }).warn(text);
  expect(warn).toHaveBeenCalledWith(shown);
});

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

it.for<[string, (write: (message: unknown) => boolean) => Logger]>([
  ["the default logger", (write) => safeLogger(rateLimitedLogger(write))],
  ["an application's logger", (error) => resolveLogger({ ...silentLogger, error })],
  ["a console", (error) => resolveLogger(Object.assign(new Console(process.stdout), { error }))],
  ["a NestJS logger", (error) => resolveLogger({ log() {}, warn() {}, error })],
])("%s receives an error that is passed as the message", ([, create]) => {
  const lines: string[] = [];
  const logger = create((message) => lines.push(String(message)) > 0);
  logger.error(new Error("disk full") as never);
  logger.error(new Error("no route") as never, { job: 1 });
  expect(lines).toEqual([expect.stringContaining("disk full"), expect.stringContaining("no route")]);
});

it("pino receives a plain object that is passed as the message unchanged", () => {
  const pino = { ...silentLogger, warn: vi.fn(), [Symbol.for("pino.serializers")]: {} };
  resolveLogger(pino).warn({ orderId: 7 } as never);
  expect(pino.warn).toHaveBeenCalledWith({}, { orderId: 7 });
});

const httpError = (): Error =>
  Object.assign(new Error("status 500"), { code: "BAD_RESPONSE", config: { authorization: "Bearer secret" } });

it.for<[string, (error: Error) => object]>([
  ["details.error", (error) => ({ error })],
  ["details.cause", (error) => ({ cause: error })],
  ["details.reason", (error) => ({ reason: error })],
  ["place of the details", (error) => error],
  ["a cause", (cause) => ({ error: new Error("failed", { cause }) })],
  ["an AggregateError", (error) => ({ error: new AggregateError([error]) })],
])("a logger gets an error in %s without the objects in its fields", ([, detailsOf]) => {
  const warn = vi.fn();
  const error = httpError();
  resolveLogger({ ...silentLogger, warn }).warn("the check failed", detailsOf(error));
  const logged = inspect(warn.mock.calls, { depth: null });
  expect(logged).toContain("status 500");
  expect(logged).toContain("BAD_RESPONSE");
  expect(logged).not.toContain("secret");
  expect(error).toHaveProperty("config");
});

it("a logger gets only a description of a cause that is a plain object", () => {
  const warn = vi.fn();
  const error = new Error("failed", { cause: { status: 401, authorization: "Bearer secret" } });
  resolveLogger({ ...silentLogger, warn }).warn("the check failed", { error });
  const logged = inspect(warn.mock.calls, { depth: null });
  expect(logged).toContain("401");
  expect(logged).not.toContain("secret");
});
