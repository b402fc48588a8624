import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { expect, it, onTestFinished, vi } from "vitest";
import { rateLimitedLogger } from "../../src/diagnostics/default-logger.ts";
import { resolveLogger } from "../../src/diagnostics/logger-adapters.ts";
import { realTimers } from "../../src/time/timers.ts";

function recorded() {
  const written: string[] = [];
  let endWindow = (): void => {};
  const setTimeout = (run: () => void): NodeJS.Timeout => {
    endWindow = run;
    return { unref() {} } as NodeJS.Timeout;
  };
  onTestFinished(() => endWindow());
  const logger = rateLimitedLogger((entry) => written.push(entry) > 0, { ...realTimers, setTimeout });
  return { logger, written, endWindow: () => endWindow() };
}

it("the default logger prints an error's message, stack, cause and details", () => {
  const { logger, written } = recorded();
  logger.info("connected");
  logger.error("job failed", { error: new Error("outer", { cause: new TypeError("inner") }), token: 7n });
  expect(written).toEqual([
    expect.stringMatching(
      /^quorate error: job failed: outer: inner \{ token: 7n \}\n {4}at .*caused by TypeError: inner\n {4}at /s,
    ),
  ]);
});

it("the default logger prints only the known fields of a thrown object", () => {
  const { logger, written } = recorded();
  logger.error("job failed", { error: { status: 503, headers: { Authorization: "secret" } } });
  expect(written).toEqual(['quorate error: job failed: {"status":503}\n']);
});

it("the default logger escapes line breaks and terminal controls in user text", () => {
  const { logger, written } = recorded();
  const forged = "x\nquorate error: forged\r\u001b[2J\u2028\n    at forged";
  logger.warn(forged, { error: new Error(forged, { cause: new Error(forged) }), [forged]: forged });
  const [, ...rest] = written.join("").trimEnd().split("\n");
  expect(rest.filter((line) => !/^ {4}at (?!forged)|^ {2}caused by /.test(line))).toEqual([]);
  expect(written.join("").replaceAll("\n", "")).not.toMatch(/[\p{Cc}\u2028]/u);
});

it("the default logger limits similar messages and each level, and counts the rest", () => {
  const { logger, written, endWindow } = recorded();
  for (let item = 0; item < 100; item++) logger.warn(`item ${item} failed`);
  expect(written).toHaveLength(5);
  for (let length = 1; length <= 100; length++) logger.warn("x".repeat(length));
  expect(written).toHaveLength(30);
  logger.error("an error");
  endWindow();
  logger.warn("item 1 failed");
  expect(written.slice(30)).toEqual([
    "quorate error: an error\n",
    expect.stringContaining("suppressed 170 messages"),
    "quorate warning: item 1 failed\n",
  ]);
});

it("an application's own logger receives the details unchanged, and the reason once in the message", () => {
  const own = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn(), log: vi.fn() };
  const details = { error: new Error("failed"), token: 1n };
  resolveLogger(resolveLogger(own)).warn("100%d", details);
  resolveLogger(own).warn("failed", details);
  resolveLogger(own).warn("alone");
  expect(own.warn.mock.calls).toStrictEqual([["100%d: failed", details], ["failed", details], ["alone"]]);
});

it.each([null, true, "console", {}])("the logger option rejects %j", (logger) => {
  expect(() => resolveLogger(logger as never)).toThrow(expect.objectContaining({ code: "INVALID_ARGUMENT" }));
});

/** Runs a program that has `resolveLogger` and `routine`, after its stdin has ended. */
function start(program: string) {
  const source = (file: string): string => JSON.stringify(new URL(`../../src/diagnostics/${file}`, import.meta.url));
  const code = `const { resolveLogger } = await import(${source("logger-adapters.ts")});
    const { routine } = await import(${source("default-logger.ts")});
    for await (const _ of process.stdin);
    ${program}`;
  return spawn(process.execPath, ["--conditions=@quorate/source", "--import=tsx", "--input-type=module", "-e", code]);
}

it("stderr has no routine warnings, nothing from logger: false, and the suppressed count at exit", async () => {
  const child = start(`resolveLogger(false).error("silent");
    routine(resolveLogger()).warn("routine");
    for (let i = 0; i < 7; i++) resolveLogger().error("failed");`);
  child.stdin.end();
  const lines = (await text(child.stderr)).split("\n").filter((line) => line.startsWith("quorate"));
  expect(lines).toEqual([...Array<string>(5).fill("quorate error: failed"), expect.stringContaining("suppressed 2 ")]);
});

it("the default logger does not end a process whose stderr is closed", async () => {
  const child = start(`for (let i = 0; i < 7; i++) {
    resolveLogger().error("failed");
    await new Promise(setImmediate);
  }`);
  await once(child.stderr.destroy(), "close");
  child.stdin.end();
  expect(await once(child, "exit")).toEqual([0, null]);
});
