import { Console } from "node:console";
import { Writable } from "node:stream";
import { format, inspect } from "node:util";
import { ConsoleLogger, Logger as NestLogger } from "@nestjs/common";
import { type ConnectOptions, connect, type Logger } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { fastify } from "fastify";
import { pino } from "pino";
import { afterEach, describe, expect, it, vi } from "vitest";
import winston from "winston";
import { rateLimitedLogger } from "../../packages/core/src/diagnostics/default-logger.ts";
import { safeLogger, silentLogger } from "../../packages/core/src/diagnostics/logger.ts";
import { resolveLogger } from "../../packages/core/src/diagnostics/logger-adapters.ts";
import { eventually } from "../support/eventually.ts";

afterEach(() => vi.restoreAllMocks());

function streamTo(append: (text: string) => unknown): Writable {
  return new Writable({
    write(chunk, _encoding, done) {
      append(String(chunk));
      done();
    },
  });
}

function onStdio(stream: Writable): void {
  for (const stdio of [process.stdout, process.stderr]) {
    vi.spyOn(stdio, "write").mockImplementation((text) => stream.write(text));
  }
}

const winstonOn = (stream: Writable) =>
  winston.createLogger({ transports: [new winston.transports.Stream({ stream })] });

const loggers: Readonly<Record<string, (stream: Writable) => ConnectOptions["logger"]>> = {
  pino: (stream) => pino(stream),
  "Fastify's app.log": (stream) => fastify({ logger: { stream } }).log,
  winston: winstonOn,
  "a child of winston": (stream) => winstonOn(stream).child({ service: "a" }),
  "Nest's Logger": (stream) => {
    onStdio(stream);
    // Test files share a process, in which a Nest application with `logger: false` has muted every Logger.
    NestLogger.overrideLogger(new ConsoleLogger());
    return new NestLogger("App");
  },
  "Nest's ConsoleLogger": (stream) => {
    onStdio(stream);
    return new ConsoleLogger();
  },
  "a Console": (stream) => new Console(stream),
  console: (stream) => {
    for (const level of ["debug", "info", "warn", "error"] as const) {
      vi.spyOn(console, level).mockImplementation((...args: unknown[]) => void stream.write(format(...args)));
    }
    return console;
  },
};

it.each(Object.entries(loggers))(
  "%s logs an error's message, stack and cause, and the details",
  async (name, create) => {
    let output = "";
    const stream = streamTo((text) => (output += text));
    await using server = await EmbeddedServer.start();
    await using client = await connect([server.connectString], { logger: create(stream) });
    expect(output).toContain("3.7 or newer");
    client.logger.error(new Error("passed as the message") as never);
    await eventually(() => expect(output).toContain("passed as the message"));
    const errors = [
      new Error("card declined", { cause: new Error("bank away") }),
      Object.freeze(new Error("card declined", { cause: "bank away" })),
    ];
    for (const level of ["warn", "error"] as const) {
      for (const error of errors) {
        output = "";
        client.logger[level]("job /a%c3%d0 failed", { error, token: 2n ** 60n + 1n });
        await eventually(() => expect(output).toContain("job /a%c3%d0 failed"));
        for (const part of ["card declined", "bank away", "loggers.extended.test.ts", "1152921504606846977"]) {
          expect(output).toContain(part);
        }
        // Only Nest's loggers, which get no details, have the reason in the message.
        expect(output.includes("failed: card declined")).toBe(name.startsWith("Nest"));
      }
    }
  },
);

const secret = "made-up-token";
/** Like an error of axios, it has its request's headers. */
const declined = Object.assign(new Error("card declined"), { headers: { authorization: secret } });
const wrapped = new Error("not paid", { cause: declined });

const shapes: [name: string, args: unknown[], parts: string[]][] = [
  ["string, error", ["job failed", declined], ["job failed", "card declined"]],
  ["string, error with a cause", ["job failed", wrapped], ["job failed", "not paid", "card declined"]],
  ["string, error without a stack", ["job failed", Object.assign(new Error("A-7"), { stack: "" })], ["A-7"]],
  ["string, details", ["job failed", { order: "A-7" }], ["job failed", "A-7"]],
  ["string, details with a message", ["job failed", { message: "A-7", code: 402 }], ["job failed", "A-7", "402"]],
  ["string, string", ["job failed", "A-7"], ["job failed", "A-7"]],
  ["string, null", ["job failed", null], ["job failed"]],
  ["error", [declined], ["card declined"]],
  ["error, details", [wrapped, { order: "A-7" }], ["not paid", "card declined", "A-7"]],
  ["error, string", [declined, "job failed"], ["card declined", "job failed"]],
  ["object", [{ order: "A-7" }], ["A-7"]],
  ["object, details", [{ order: "A-7" }, { shop: "north" }], ["A-7", "north"]],
  ["object with an error, string", [{ err: declined }, "job failed"], ["card declined", "job failed"]],
  ["object with an array of errors, string", [{ errors: [declined] }, "job failed"], ["card declined", "job failed"]],
  ["object with a nested error, string", [{ job: { err: declined } }, "job failed"], ["card declined", "job failed"]],
  ["undefined, details", [undefined, { order: "A-7" }], ["A-7"]],
];

type Adapter = [name: string, create: (stream: Writable) => Logger];

describe.each<Adapter>([
  ...Object.entries(loggers).map(([name, create]): Adapter => [name, (stream) => resolveLogger(create(stream))]),
  ["the default logger", (stream) => safeLogger(rateLimitedLogger((text) => stream.write(text)))],
  [
    "an unknown logger",
    (stream) => resolveLogger({ ...silentLogger, error: (...args: unknown[]) => stream.write(format(...args)) }),
  ],
])("with %s", (name, create) => {
  it.each(shapes)("error(%s) logs the text of each argument, and adds no secret", async (_, args, parts) => {
    let output = "";
    create(streamTo((text) => (output += text))).error(...(args as [string]));
    await eventually(() => expect(output).not.toBe(""));
    for (const part of parts) expect(output).toContain(part);
    // These loggers receive the last argument unchanged, and print all its fields.
    const unchanged = ["a Console", "console", "an unknown logger"].includes(name) ? format(args.at(-1)) : "";
    expect(output.replace(unchanged, "")).not.toContain(secret);
  });
});

it("the default logger keeps the classes of an object's fields", () => {
  let output = "";
  class Login {
    readonly password = secret;
    [inspect.custom](): string {
      return "[hidden]";
    }
  }
  rateLimitedLogger((text) => (output += text) !== "").error({ login: new Login(), ids: new Set([7]) } as never);
  expect(output).toContain("{ login: [hidden], ids: Set(1) { 7 } }");
});

it("pino redacts the fields of error(object, string)", () => {
  let line = "";
  const logger = resolveLogger(pino({ redact: ["req.token"] }, { write: (text) => (line = text) }));
  logger.error({ req: { token: secret } } as never, "failed" as never);
  expect(JSON.parse(line)).toMatchObject({ msg: "failed", req: { token: "[Redacted]" } });
});

it("an unknown logger gets only the text of a message that has its own toString()", () => {
  const error = vi.fn<Logger["error"]>();
  resolveLogger({ ...silentLogger, error }).error([declined] as never, {});
  expect(error.mock.calls).toEqual([["Error: card declined", {}]]);
});

type Forward = (log: (...args: unknown[]) => void, message: string, details?: object) => void;

it.each<[string, Forward]>([
  ["in the same order, as nestjs-pino's PinoLogger does", (log, ...args) => log(...args)],
  ["after a context", (log, ...args) => log({ context: "App" }, ...args)],
  ["in pino's order", (log, message, details) => log(details, message)],
  ["without the details", (log, message) => log(message)],
])("a wrapper that passes its arguments to pino %s logs why a job failed", async (_, forward) => {
  let line = "";
  const inner = pino({}, { write: (text) => (line = text) });
  const log: Logger["warn"] = (...args) => forward(inner.warn.bind(inner) as Parameters<Forward>[0], ...args);
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, {
    logger: { debug() {}, info() {}, warn: log, error: log },
  });
  const cause = { status: 503, headers: { Authorization: "secret" } };
  client.logger.error("job failed", { error: new Error("10%off declined", { cause }) });
  expect((JSON.parse(line) as { msg: string }).msg).toMatch(/^job failed: 10%+off declined: \{"status":503\}$/);
});
