import { describe, expect, it, onTestFinished, vi } from "vitest";
import { type ClientState, isClosed, isConnected, provisionalState } from "../../src/client/provisional-state.ts";
import { keepAlive } from "../../src/recipe/keep-alive.ts";
import { CompositeLease } from "../../src/recipe/lease/composite-lease.ts";
import { isProvisionallyHeld, provisionalValidUntil } from "../../src/recipe/lease/lease-state.ts";
import { LeaseView } from "../../src/recipe/lease/lease-view.ts";
import { NodeLease } from "../../src/recipe/lease/node-lease.ts";
import { provisionalSession } from "../../src/session/session.ts";
import { holdsOf } from "../../src/shutdown/holds.ts";
import { clientForEach } from "../support/client-for-each.ts";

const opened = clientForEach();

/** Moves the clock to a new lease's deadline without running a timer, as a blocked event loop does. */
function stall(): NodeLease {
  const { session, logger } = opened.client;
  const lease = new NodeLease({
    session,
    logger,
    path: "/l",
    fencingToken: 1n,
    subject: "lock /l",
    onSuspended: "hold-until-deadline",
  });
  const { validUntil } = lease;
  const now = vi.spyOn(performance, "now").mockReturnValue(validUntil);
  onTestFinished(() => now.mockRestore());
  return lease;
}

function wrapperOf(client: ClientState): ClientState {
  return new Proxy(client, { get: (target, key): unknown => Reflect.get(target, key) });
}

function readResponse(): void {
  opened.driver.session.acknowledgedAt = performance.now() - 1;
}

describe.each<[string, (lease: NodeLease) => void]>([
  ["client.state", () => expect(opened.client.state).toBe("lost")],
  ["session.connected", () => expect(opened.client.session.connected).toBe(false)],
  ["session.validUntil", () => expect(opened.client.session.validUntil).toBe(performance.now())],
  ["lease.validUntil", (lease) => expect(lease.validUntil).toBe(performance.now())],
  ["lease.assertHeld()", (lease) => expect(() => lease.assertHeld()).toThrow("this process was paused")],
])("%s after a stall", (_, expectPassed) => {
  it("makes the deadline final, although an unread response would have extended it", async () => {
    const lease = stall();
    expectPassed(lease);
    expect(lease.signal.aborted).toBe(false);
    readResponse();
    expectPassed(lease);
    await vi.advanceTimersByTimeAsync(300);
    expect(lease.signal.reason).toMatchObject({ reason: "deadline-passed" });
    expect(opened.driver.sessions.map(({ closeCalls }) => closeCalls)).toEqual([1, 0]);
  });
});

it.each<[string, (lease: NodeLease) => unknown]>([
  ["provisionalState()", () => expect(provisionalState(opened.client)).toBe("lost")],
  ["provisionalState() of a wrapper", () => expect(provisionalState(wrapperOf(opened.client))).toBe("lost")],
  ["isConnected()", () => expect(isConnected(opened.client)).toBe(false)],
  ["isClosed()", () => expect(isClosed(opened.client)).toBe(false)],
  ["provisionalSession()", () => expect(provisionalSession(opened.client.session).connected).toBe(false)],
  ["provisionalValidUntil()", (lease) => expect(provisionalValidUntil(lease)).toBe(performance.now())],
  ["isProvisionallyHeld() of a view", (lease) => expect(isProvisionallyHeld(new LeaseView(lease))).toBe(false)],
  [
    "isProvisionallyHeld() of a composite lease",
    (lease) => expect(isProvisionallyHeld(new CompositeLease(opened.client.session, [lease]))).toBe(false),
  ],
  ["assertProvisionallyHeld()", (lease) => expect(() => lease.assertProvisionallyHeld()).toThrow("was paused")],
  [
    "the commit of provisionalTransaction()",
    (lease) => expect(lease.provisionalTransaction().commit()).rejects.toThrow("was paused"),
  ],
])("%s after a stall lets an unread response save the session", async (_, expectPassed) => {
  const lease = stall();
  const checked = expectPassed(lease);
  readResponse();
  await checked;
  expect(opened.client.state).toBe("connected");
  await vi.advanceTimersByTimeAsync(300);
  expect([lease.signal.aborted, opened.driver.sessions.length]).toEqual([false, 1]);
});

it("set() of a kept znode after a stall lets an unread response save the session", async () => {
  const keeping = keepAlive(opened.client, "/node", "old");
  await vi.advanceTimersByTimeAsync(0);
  await opened.driver.session.serve();
  const node = await keeping;
  const lease = stall();
  const setting = node.set("new");
  readResponse();
  await vi.advanceTimersByTimeAsync(50);
  expect(lease.signal.aborted).toBe(false);
  await opened.driver.session.serve();
  await setting;
});

it("a shutdown's poll of the holds after a stall lets an unread response save the session", async () => {
  const holds = holdsOf(opened.client);
  const lease = stall();
  await holds.add("lock /l", lease, () => provisionalValidUntil(lease));
  const waiting = holds.waitForCurrent(() => 1_000);
  readResponse();
  await vi.advanceTimersByTimeAsync(300);
  await waiting;
  expect([lease.signal.aborted, opened.client.state]).toEqual([false, "connected"]);
});
