import { expect, it } from "vitest";
import type { Lease, LeaseTransaction } from "../../../src/recipe/lease/lease.ts";
import { hasUncommitted } from "../../../src/recipe/lease/lease-state.ts";
import { BorrowedLease } from "../../../src/recipe/lease/lease-view.ts";
import { NodeLease } from "../../../src/recipe/lease/node-lease.ts";
import { clientForEach } from "../../support/client-for-each.ts";

const opened = clientForEach();

function newLease(): NodeLease {
  const { session, logger } = opened.client;
  const onSuspended = "hold-until-deadline";
  return new NodeLease({ session, path: "/a", fencingToken: 1n, subject: "/a", onSuspended, logger });
}

const commit = (transaction: LeaseTransaction): void => void transaction.commit().catch(() => {});

class RejectingView extends BorrowedLease {
  protected override guardCommit<T>(): Promise<T> {
    return Promise.reject(new Error("too late"));
  }
}

it.each(["check", "create", "set", "delete"] as const)("hasUncommitted() reports an uncommitted %s()", (op) => {
  const lease = newLease();
  const transaction = lease.transaction();
  expect(hasUncommitted(lease)).toBe(false);
  for (const path of ["/x", "/y"]) transaction[op](path, undefined);
  expect(hasUncommitted(lease)).toBe(true);
  commit(transaction);
  expect(hasUncommitted(lease)).toBe(false);
});

it("hasUncommitted() stays true after the commit of another transaction, even an empty one", () => {
  const lease = newLease();
  lease.transaction().delete("/x");
  commit(lease.transaction().delete("/y"));
  commit(lease.transaction());
  expect(hasUncommitted(lease)).toBe(true);
});

it("hasUncommitted() covers a view's transaction for that view and its lease, but not for another view", () => {
  const lease = newLease();
  const [view, other] = [new RejectingView(lease), new BorrowedLease(lease)];
  const transaction = view.transaction().delete("/x");
  expect([lease, view, other].map(hasUncommitted)).toEqual([true, true, false]);
  commit(transaction);
  expect([lease, view].map(hasUncommitted)).toEqual([false, false]);
});

it("a view accepts the transaction of an application's own lease", async () => {
  const own = { transaction: () => opened.client.transaction() } as Lease;
  await expect(new RejectingView(own).transaction().commit()).rejects.toThrow("too late");
});
