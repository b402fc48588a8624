import { expect, test } from "vitest";
import { command } from "../../src/advice.ts";
import { buttonAdvice } from "../../src/page/now/triage.ts";
import type { LockItem } from "../../src/view.ts";

test("buttonAdvice() names “Request release” before the commands for a blocked mutex", () => {
  const holder = { path: "/a/lock-0000000000", id: "ada", sinceMs: 0, session: "0x1" };
  const lock: LockItem = { kind: "lock", path: "/a", type: "mutex", holders: [holder], waiting: [] };
  const force = command(["unlock", "/a", "--force"]);
  expect(buttonAdvice({ code: "lock-blocked", advice: [force] }, lock)).toEqual([
    expect.stringContaining("“Request release”"),
    force,
  ]);
});
