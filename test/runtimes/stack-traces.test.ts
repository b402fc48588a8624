import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { runOn } from "./support/runtimes.ts";

const program = fileURLToPath(new URL("programs/failed-calls.mjs", import.meta.url));
const codes = Object.entries({
  "get with a signal": "NO_NODE",
  commit: "NO_NODE",
  "fenced commit": "NO_NODE",
  "acquire timeout": "TIMEOUT",
  "acquire abort": "ABORTED",
  "get timeout": "TIMEOUT",
  "get abort": "ABORTED",
  "delete loss": "CONNECTION_LOSS",
});

function resultsOf(expected: (code: string, caller: string) => unknown): object {
  const callers = ["firstCaller", "secondCaller"];
  return Object.fromEntries(codes.map(([name, code]) => [name, callers.map((caller) => expected(code, caller))]));
}

test.each(["node-20", "node-26", "deno"] as const)(
  "a failed call's stack trace names its own caller on %s",
  async (runtime) => {
    expect(JSON.parse(await runOn(runtime, [program]))).toEqual(resultsOf((code, caller) => `${code} ${caller}`));
  },
);

test("a failed call has its error code and names no other caller on bun", async () => {
  expect(JSON.parse(await runOn("bun", [program]))).toEqual(
    resultsOf((code, caller) => expect.stringMatching(`^${code}( ${caller})?$`)),
  );
});
