import { NoNodeError } from "@quorate/core";
import { validatePath } from "@quorate/core/internal";
import { ErrorCode } from "@quorate/protocol";
import { expect, test } from "vitest";
import { rejection } from "../../../../test/support/fake/turns.ts";
import { CommandError, UsageError } from "../../src/cli/exit-status.ts";
import { columns, failureJson } from "../../src/cli/output.ts";

test("columns() aligns wide characters and coloured text, and handles 100,000 rows", async () => {
  expect(
    await columns([
      ["\x1b[1mWHO\x1b[22m", "N"],
      ["日本", "1"],
      ["me", ""],
    ]),
  ).toBe("\x1b[1mWHO\x1b[22m   N\n日本  1\nme");
  // A quadratic implementation would take minutes here.
  const rows = Array.from({ length: 100_000 }, (_, index) => ["znode", String(index)]);
  expect((await columns(rows)).split("\n")).toHaveLength(rows.length);
});

const gone = new NoNodeError(ErrorCode.NO_NODE, { op: "get", path: "/x" });

test.each([
  [gone, "NO_NODE", "/x"],
  // The command has replaced the message.
  [new CommandError("said otherwise", 3, { cause: gone }), "NO_NODE", "/x"],
  [new CommandError("of the command", 4), "FAILED", undefined],
  [new UsageError("wrong", { cause: new Error("inner") }), "INVALID_ARGUMENT", undefined],
])("failureJson() reports the code of %o", (error, code, path) => {
  expect(JSON.parse(failureJson(error))).toEqual({ error: { code, message: error.message, ...(path && { path }) } });
});

test.each([
  ["/a/", 'path must not end with /, got "/a/"'],
  ["/http://user:hunter2@host", 'path must not have an empty component, got "/http://...@host"'],
])("failureJson() omits the advice for programs from the error for the path %s", async (path, message) => {
  const error = await rejection(Promise.resolve(path).then(validatePath));
  expect(JSON.parse(failureJson(error))).toMatchObject({ error: { code: "INVALID_ARGUMENT", message } });
});
