import { readFile } from "node:fs/promises";
import { constants } from "node:os";
import {
  AuthFailedError,
  ConnectError,
  InvalidAclError,
  InvalidArgumentError,
  NoAuthError,
  NoNodeError,
  TimeoutError,
} from "@quorate/core";
import { ErrorCode } from "@quorate/protocol";
import { expect, test } from "vitest";
import { ExitStatus, statusOfError, UsageError } from "../../src/cli/exit-status.ts";

test.each([
  [new UsageError("x"), ExitStatus.usage],
  [new InvalidArgumentError("x"), ExitStatus.usage],
  [new InvalidAclError(ErrorCode.INVALID_ACL), ExitStatus.usage],
  [new NoNodeError(ErrorCode.NO_NODE), ExitStatus.noNode],
  [new NoAuthError(ErrorCode.NO_AUTH), ExitStatus.denied],
  [new TimeoutError("x"), ExitStatus.timeout],
  [new ConnectError("x", { attempts: [] }), ExitStatus.unreachable],
  [new ConnectError("x", { attempts: [], cause: new AuthFailedError(ErrorCode.AUTH_FAILED) }), ExitStatus.denied],
  [new Error("x"), ExitStatus.failed],
  ["thrown", ExitStatus.failed],
])("statusOfError() maps %o to its exit status", (error, status) => {
  expect(statusOfError(error)).toBe(status);
});

test("docs/operating/command.md lists exactly the exit statuses in use", async () => {
  const text = await readFile(new URL("../../../../docs/operating/command.md", import.meta.url), "utf8");
  const listedIn = (part: string): number[] =>
    [...part.matchAll(/^\| (\d+(?:, \d+)*) +\|/gm)].flatMap(([, cell = ""]) => cell.split(", ").map(Number));
  const scripting = listedIn(text.split(/^## /m).find((section) => section.startsWith("Scripting")) ?? "");
  const ofSignals = ["SIGHUP", "SIGINT", "SIGTERM"].map((name) => 128 + constants.signals[name as NodeJS.Signals]);
  const ascending = (statuses: readonly number[]) => [...statuses].sort((a, b) => a - b);
  expect(ascending(scripting)).toEqual(ascending([...Object.values(ExitStatus), ...ofSignals]));
  // The tables of single commands.
  expect(scripting).toEqual(expect.arrayContaining(listedIn(text)));
});
