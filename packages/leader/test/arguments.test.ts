import { hostname } from "node:os";
import { expect, it } from "vitest";
import { clientForEach } from "../../core/test/support/client-for-each.ts";
import { LeaderLatch } from "../src/index.ts";

const opened = clientForEach();
const latch = (options?: object): LeaderLatch => new LeaderLatch(opened.client, "/l", options);
const typo: object = { typo: 1 };

it("a latch's id defaults to the host name and the process id", () => {
  expect(latch().id).toBe(`${hostname()}:${process.pid}`);
});

it.each<[string, string, () => unknown]>([
  ["new LeaderLatch", "client must be", () => new LeaderLatch("zk" as never, "/l")],
  ["new LeaderLatch", 'has no option "typo"', () => latch(typo)],
  ["latch", "path must start with /", () => new LeaderLatch(opened.client, "l")],
  ["latch", "id must be a string, got 5", () => latch({ id: 5 })],
  ["latch", "onSuspended must be", () => latch({ onSuspended: "ignore" })],
  ["latch", "priority must be an integer, got 1.5", () => latch({ priority: 1.5 })],
  ["latch", "drainTimeoutMs must be", () => latch({ drainTimeoutMs: -1 })],
  ["latch", 'onError must be "stop" or "restart"', () => latch({ onError: "retry" })],
  ["latch", 'option "backoff" requires onError: "restart"', () => latch({ backoff: {} })],
  ["latch", "backoff.maxMs must be", () => latch({ onError: "restart", backoff: { maxMs: -1 } })],
  ["terms", 'has no option "typo"', () => latch().terms(typo)],
  ["run", 'has no option "typo"', () => latch().run(() => {}, typo)],
  ["leader", 'has no option "typo"', () => latch().leader(typo)],
  ["participants", 'has no option "typo"', () => latch().participants(typo)],
  ["observe", 'has no option "typo"', () => latch().observe(typo)],
])("%s fails with InvalidArgumentError: %s", async (op, message, call) => {
  const error = { code: "INVALID_ARGUMENT", op, message: expect.stringContaining(message) };
  await expect(async () => call()).rejects.toMatchObject(error);
});

it.each<[object, string]>([
  [{ onError() {} }, 'onError must be "stop" or "restart"'],
  [{ backoff: 5 }, "backoff must be an object"],
  [{ backoff: {} }, 'option "backoff" requires onError: "restart"'],
  [{ onError: "restart", backoff: "linear" }, "backoff must be an object"],
])("new LeaderLatch() rejects %o in a class instance or in inherited options", (fields, message) => {
  class Settings {
    readonly id = "a";
  }
  const error = expect.objectContaining({ code: "INVALID_ARGUMENT", message: expect.stringContaining(message) });
  expect(() => latch(Object.assign(new Settings(), fields))).toThrow(error);
  expect(() => latch(Object.create({ id: "a", ...fields }))).toThrow(error);
});
