import files from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { afterEach, expect, test, vi } from "vitest";
import { limitWarnings } from "../../../src/commands/ensemble/warnings.ts";

afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

test.each([
  [
    "Max open files            1024                 524288               files",
    [/^the open file limit is 1024, .* \(ulimit -n 4096\)$/],
  ],
  ["Max open files            4096                 524288               files", []],
  ["an unknown format", []],
])("limitWarnings() warns only about a soft limit below 4096, given %j", async (limits, warnings) => {
  vi.spyOn(files, "readFile").mockResolvedValue(`Limit  Soft Limit  Hard Limit  Units\n${limits}\n`);
  syncBuiltinESMExports();
  expect(await limitWarnings()).toEqual(warnings.map((text) => expect.stringMatching(text)));
});
