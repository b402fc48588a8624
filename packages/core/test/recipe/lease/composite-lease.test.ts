import { ErrorCode } from "@quorate/protocol";
import { beforeEach, expect, it } from "vitest";
import { rejection } from "../../../../../test/support/fake/turns.ts";
import { CompositeLease } from "../../../src/recipe/lease/composite-lease.ts";
import { NodeLease, type NodeLeaseOptions } from "../../../src/recipe/lease/node-lease.ts";
import { clientForEach } from "../../support/client-for-each.ts";

const opened = clientForEach();
const released: string[] = [];

beforeEach(() => void released.splice(0));

function part(path: string, options: Partial<NodeLeaseOptions> = {}): NodeLease {
  const { session, logger } = opened.client;
  const release = async (): Promise<void> => void released.push(path);
  const onSuspended = "hold-until-deadline";
  return new NodeLease({ session, path, fencingToken: 1n, subject: path, onSuspended, logger, release, ...options });
}

const combine = (...parts: NodeLease[]): CompositeLease => new CompositeLease(opened.client.session, parts);

it("CompositeLease has the highest token and the earliest deadline of its parts", () => {
  const deadline = performance.now() + 50;
  const lease = combine(part("/a"), part("/b", { fencingToken: 9n, deadline: () => deadline }), part("/c"));
  expect([lease.fencingToken, lease.validUntil]).toEqual([9n, deadline]);
  expect(lease.signal.aborted).toBe(false);
  lease.assertHeld();
});

it("CompositeLease is lost with the error of the part that is lost first", () => {
  const [a, b] = [part("/a"), part("/b")];
  const lease = combine(a, b);
  b.expire();
  a.expire();
  expect(lease.signal.reason).toBe(b.signal.reason);
  expect(() => lease.assertHeld()).toThrow("/b is no longer held");
});

it("a new CompositeLease is already lost if one of its parts is", () => {
  const lost = part("/b");
  lost.expire();
  expect(combine(part("/a"), lost).signal.reason).toBe(lost.signal.reason);
});

it("CompositeLease.assertHeld() throws after a part's deadline, before any signal has aborted", () => {
  const lease = combine(part("/a"), part("/b", { deadline: () => performance.now() - 1 }));
  expect(() => lease.assertHeld()).toThrow("/b is no longer held");
});

it("CompositeLease.transaction() checks every part, and loses the lease if a part's znode is missing", async () => {
  const lease = combine(part("/a"), part("/b"));
  const failing = rejection(lease.transaction().delete("/x").commit());
  expect(opened.driver.session.open[0]?.operation).toMatchObject({
    operations: [{ op: "check", path: "/a" }, { op: "check", path: "/b" }, { op: "delete" }],
  });
  await opened.driver.session.respondWithError(ErrorCode.NO_NODE, 1);
  expect(await failing).toMatchObject({ reason: "node-deleted", path: "/b" });
  expect(lease.signal.reason).toBe(await failing);
});

it("CompositeLease.release() releases each part once, in reverse order", async () => {
  const lease = combine(part("/a"), part("/b"));
  await Promise.all([lease.release(), lease.release()]);
  expect(released).toEqual(["/b", "/a"]);
});

it("CompositeLease.release() releases the other parts if one fails, and rejects with its error", async () => {
  const error = new Error("failed");
  const lease = combine(part("/a"), part("/b", { release: () => Promise.reject(error) }), part("/c"));
  await lease[Symbol.asyncDispose]();
  expect(released).toEqual(["/c", "/a"]);
  expect(await rejection(lease.release())).toBe(error);
});

it("CompositeLease does not abort its signal if a part is lost while release() waits for a commit", async () => {
  const lease = combine(part("/a"));
  const calls = Promise.all([rejection(lease.transaction().delete("/x").commit()), lease.release()]);
  await opened.driver.session.expire();
  await calls;
  expect(lease.signal.aborted).toBe(false);
});
