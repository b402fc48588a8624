import { expect, it, vi } from "vitest";
import { testLogger } from "../../../../../test/support/logger.ts";
import { warnIfUncommitted } from "../../../src/recipe/lease/fenced-transaction.ts";
import type { Lease, LeaseTransaction } from "../../../src/recipe/lease/lease.ts";
import { BorrowedLease } from "../../../src/recipe/lease/lease-view.ts";
import { NodeLease } from "../../../src/recipe/lease/node-lease.ts";
import { clientForEach } from "../../support/client-for-each.ts";

const opened = clientForEach();

function newLease(): NodeLease {
  const { session, logger } = opened.client;
  const onSuspended = "hold-until-deadline";
  return new NodeLease({ session, path: "/a", fencingToken: 1n, subject: "/a", onSuspended, logger });
}

/** The warnings of a new client that checks this lease twice. */
function warningsFor(lease: Pick<Lease, "assertHeld">): unknown[] {
  const warn = vi.fn();
  const client = { logger: testLogger({ warn }) };
  warnIfUncommitted(lease, "lock /a", client);
  warnIfUncommitted(lease, "lock /a", client);
  return warn.mock.calls.flat();
}

const commit = (transaction: LeaseTransaction): void => void transaction.commit().catch(() => {});

class RejectingView extends BorrowedLease {
  protected override guardCommit<T>(): Promise<T> {
    return Promise.reject(new Error("too late"));
  }
}

it.each(["check", "create", "set", "delete"] as const)(
  "warnIfUncommitted() warns once of an uncommitted %s()",
  (op) => {
    const lease = newLease();
    const transaction = lease.transaction();
    expect(warningsFor(lease)).toEqual([]);
    for (const path of ["/x", "/y"]) transaction[op](path, undefined);
    expect(warningsFor(lease)).toEqual([expect.stringMatching(/lock \/a .* commit\(\)/)]);
    commit(transaction);
    expect(warningsFor(lease)).toEqual([]);
  },
);

it("warnIfUncommitted() still warns after the commit of another transaction, even an empty one", () => {
  const lease = newLease();
  lease.transaction().delete("/x");
  commit(lease.transaction().delete("/y"));
  commit(lease.transaction());
  expect(warningsFor(lease)).toHaveLength(1);
});

it("warnIfUncommitted() covers a view's transaction for that view and its lease, but not for another view", () => {
  const lease = newLease();
  const [view, other] = [new RejectingView(lease), new BorrowedLease(lease)];
  const transaction = view.transaction().delete("/x");
  expect([lease, view, other].map((each) => warningsFor(each).length)).toEqual([1, 1, 0]);
  commit(transaction);
  expect([lease, view].flatMap(warningsFor)).toEqual([]);
});

it("a view accepts the transaction of an application's own lease", async () => {
  const own = { transaction: () => opened.client.transaction() } as Lease;
  await expect(new RejectingView(own).transaction().commit()).rejects.toThrow("too late");
});
