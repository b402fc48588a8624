import { Console } from "node:console";
import { Writable } from "node:stream";
import { inspect } from "node:util";
import { connect, type Logger } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { pino } from "pino";
import { describe, expect, test } from "vitest";

const token = "made-up-token";
const error = Object.assign(new Error("refused"), { config: { headers: { authorization: token } } });

type LoggerOf = (write: (text: string) => void) => unknown;

const withPino: LoggerOf = (write) => pino({ level: "warn" }, { write });
/** A logger of NestJS gets the same line as the default logger prints. */
const withNest: LoggerOf = (write) => ({ log: write, warn: write, error: write });
const withConsole: LoggerOf = (write) =>
  new Console(
    new Writable({
      write(chunk, _, done) {
        write(String(chunk));
        done();
      },
    }),
  );

/** The output of `client.logger[level](object, "sync failed")`. */
async function logged(loggerOf: LoggerOf, object: object, level: keyof Logger = "warn"): Promise<string> {
  let output = "";
  await using server = await EmbeddedServer.start();
  const logger = loggerOf((text) => (output += text)) as Logger;
  await using client = await connect(server.connectString, { logger });
  output = "";
  client.logger[level](object as never, "sync failed" as never);
  return output;
}

describe.for<[string, LoggerOf]>([
  ["NestJS's logger", withNest],
  ["a console", withConsole],
])("client.logger with %s", ([, loggerOf]) => {
  test.for<[string, object]>([
    ["a custom inspect()", { token, error, [inspect.custom]: () => "job 7" }],
    ["a getter", Object.defineProperty({ job: 7 }, "auth", { enumerable: true, get: () => ({ token }) })],
    [
      "a getter next to an error",
      Object.defineProperty({ job: 7, error }, "auth", { enumerable: true, get: () => token }),
    ],
    [
      "a getter that also returns an error",
      Object.defineProperty({ job: 7 }, "auth", { enumerable: true, get: () => ({ token, error }) }),
    ],
  ])("does not print what %s hides", async ([, object]) => {
    const output = await logged(loggerOf, object);
    expect(output).toMatch(/job:? 7/);
    expect(output).not.toContain(token);
  });
});

class Attempts extends Array<Error> {
  readonly #summary = "one attempt";
  toJSON(): string {
    return this.#summary;
  }
  [inspect.custom](): string {
    return this.#summary;
  }
}

const throwing = {
  enumerable: true,
  get(): never {
    throw new Error("already read");
  },
};

describe.for<[string, LoggerOf]>([
  ["NestJS's logger", withNest],
  ["a console", withConsole],
  ["pino", withPino],
])("client.logger with %s", ([, loggerOf]) => {
  const hiding = Object.defineProperty({}, "auth", { enumerable: true, get: () => token });

  test.for<[string, object]>([
    ["a getter that throws", Object.defineProperty({}, "body", throwing)],
    ["an error whose code throws", Object.defineProperty(new Error("refused"), "code", throwing)],
    ["a cause whose getter throws", new Error("refused", { cause: Object.defineProperty({}, "body", throwing) })],
    ["a cause that is not an error", new Error("refused", { cause: hiding })],
    ["an aggregated value that is not an error", new AggregateError([hiding, error])],
    ["a subclass of Array with private fields", Attempts.of(error)],
  ])("writes an object that has %s, without a secret", async ([, result]) => {
    const output = await logged(loggerOf, { job: "import", result });
    expect(output).toContain("import");
    expect(output).not.toContain(token);
  });
});

describe("client.logger with pino", () => {
  const cyclic = { error, items: [] as object[] };
  cyclic.items.push({ order: cyclic });

  test.for<[string, object]>([
    ["a getter", Object.defineProperty({}, "error", { enumerable: true, get: () => error })],
    ["a getter's list", Object.defineProperty({}, "errors", { enumerable: true, get: () => [error] })],
    ["a frozen object", { job: Object.freeze({ error }) }],
    ["an object with a cycle", cyclic],
  ])("writes an error in %s without its other fields", async ([, object]) => {
    const output = await logged(withPino, object);
    expect(output).toContain("refused");
    expect(output).not.toContain(token);
  });

  test("gets a copy that it can redact by writing to it, and the original does not change", async () => {
    const original = Object.freeze({
      error,
      password: token,
      get key() {
        return token;
      },
    });
    const redacting: LoggerOf = (write) =>
      pino({ serializers: { job: (job: object) => Object.assign(job, { password: "***", key: "***" }) } }, { write });
    const { job } = JSON.parse(await logged(redacting, { job: original }));
    expect(job).toMatchObject({ password: "***", key: "***" });
    expect([original.error, original.password, original.key]).toEqual([error, token, token]);
  });

  test("reads each of 1,000 items once if they all point back to their order", async () => {
    let reads = 0;
    const order = { items: [] as object[] };
    for (let item = 0; item < 1_000; item++) {
      order.items.push({
        get order() {
          reads++;
          return order;
        },
      });
    }
    await logged(withPino, order, "debug");
    expect(reads).toBeLessThanOrEqual(1_000);
  });
});
