import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { command, commandLine } from "../src/advice.ts";

const path = "/r\u202eabc \u2028\\\u2066";

test("commandLine() writes invisible characters with printable ones", () => {
  expect(commandLine(command(["get", path]), ["quorate"])).toMatch(/^[ -~]+$/);
});

test.skipIf(process.platform === "win32")("a shell reads a path with invisible characters from commandLine()", () => {
  const line = commandLine(command([path]), ["printf", "%s"]);
  expect(execFileSync("/bin/sh", ["-c", line], { encoding: "utf8" })).toBe(path);
});
