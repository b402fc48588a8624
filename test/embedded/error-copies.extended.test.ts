import { readdirSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { inspect } from "node:util";
import { pino } from "pino";
import { expect, it } from "vitest";

const root = resolve(import.meta.dirname, "../../packages");
// The inspector's page runs only in a browser.
const files = readdirSync(root).flatMap((name) =>
  readdirSync(resolve(root, name, "src"), { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".ts") && !/^page[/\\]/.test(file))
    .map((file) => `${name}/src/${file}`),
);
const classes = files.flatMap((file) =>
  Array.from(
    readFileSync(resolve(root, file), "utf8").matchAll(/^export class (\w+) extends \w*Error\b/gm),
    ([, name = ""]) => [name, file] as const,
  ),
);
const argumentsOf: Readonly<Record<string, unknown[]>> = {
  ConfigInvalidError: ["/app", { mzxid: 1n }],
  LeakError: [{ sessions: [1n], watches: [], ephemerals: [] }],
  RoundUnknownError: ["/round", ["a"]],
  SimulationError: [1, "", new Error("failed")],
};

it.each(classes)("a copy of %s with its prototype can be read, and logged by a redacting pino", async (name, file) => {
  const ErrorClass = (await import(resolve(root, file)))[name] as new (
    ...args: unknown[]
  ) => Error & { code?: unknown };
  const error = new ErrorClass(...(argumentsOf[name] ?? ["failed", {}, {}]));
  const copy = Object.assign(Object.create(ErrorClass.prototype) as object, error);
  for (let type: object | null = copy; type !== null; type = Reflect.getPrototypeOf(type)) {
    for (const key of Reflect.ownKeys(type)) expect(() => Reflect.get(copy, key)).not.toThrow();
  }
  expect(() => [JSON.stringify(copy), inspect(copy)]).not.toThrow();
  for (const key of ["err", "error"]) {
    let line = "";
    pino({ redact: ["*.password"] }, { write: (text) => (line = text) }).error({ [key]: error }, "failed");
    expect(JSON.parse(line)[key].code).toEqual(error.code);
  }
});
