import { CreateMode } from "@quorate/protocol";
import { expect, it, vi } from "vitest";
import { Mutex } from "../../src/index.ts";
import { mutexOf } from "../support/contender.ts";
import { a, b, served, stateOf, tree, withLockDirectory } from "../support/lock-directory.ts";

withLockDirectory();

it.each([
  [{ handOffs: 0 }, "lock", "handOffs must be"],
  [{ lockDelayMs: -1 }, "lock", "lockDelayMs must be"],
  [{ extraLockPatterns: "x" }, "lock", "extraLockPatterns must be an array of non-empty strings"],
  [{ extraLockPatterns: ["x", ""] }, "lock", "extraLockPatterns[1] must be a non-empty string"],
  [{ handOff: 1 }, "new Mutex", "handOffs"],
  [{ stopOnDrain: "true" }, "new Mutex", "stopOnDrain must be a boolean"],
])("new Mutex() throws for the options %j", (options, op, message) => {
  const error = { code: "INVALID_ARGUMENT", op, path: "/l", message: expect.stringContaining(message) };
  expect(() => new Mutex(a.client, "/l", options as never)).toThrow(expect.objectContaining(error));
});

it("new Mutex() throws for lockDelayMs if the driver has no transactions", () => {
  vi.spyOn(a.client, "capabilities", "get").mockReturnValue(new Set());
  const error = { code: "UNSUPPORTED", op: "lock with lockDelayMs" };
  expect(() => new Mutex(a.client, "/l", { lockDelayMs: 1 })).toThrow(expect.objectContaining(error));
});

it.each(["holder", "revoke"] as const)("%s() rejects an unknown option", async (op) => {
  await expect(served<unknown>(mutexOf(a)[op]({ timeout: 1 } as never))).rejects.toMatchObject({ op, path: "/l" });
});

it("acquire() waits for a contender that matches extraLockPatterns", async () => {
  tree.create("/l/x__lock__", CreateMode.ephemeralSequential, 7n);
  expect(await stateOf(new Mutex(a.client, "/l", { extraLockPatterns: ["__lock__"] }).acquire())).toBe("pending");
});

it.each([
  ["-", "pending"],
  ["x-", "done"],
])("acquire() after x-<session>-<sequence>, with the pattern %j, is %s", async (pattern, state) => {
  tree.create("/l/x-72057594037927943-", CreateMode.ephemeralSequential, 7n);
  expect(await stateOf(new Mutex(a.client, "/l", { extraLockPatterns: [pattern] }).acquire())).toBe(state);
});

it("holder(), queue() and the timeout of acquire() report the ids of the contenders", async () => {
  for (const id of ["first", "second"]) await stateOf(new Mutex(a.client, "/l", { id }).acquire());
  expect(await served(mutexOf(b).holder())).toMatchObject({ id: "first" });
  expect(await served(mutexOf(b).queue())).toMatchObject([{ id: "second" }]);
  await expect(served(mutexOf(b).acquire({ timeoutMs: 5 }), 5)).rejects.toThrow('/l is held by "first"');
});
