import { expect, it, vi } from "vitest";
import { rejection, trackSettled } from "../../../../test/support/fake/turns.ts";
import { batched, coreOf } from "../../src/session/session.ts";
import { sessionLocal } from "../../src/session/session-local.ts";
import { clientForEach } from "../support/client-for-each.ts";

const opened = clientForEach({ servers: "zk/app" });

it("a session reports its id, timeout, chroot, deadline and state", async () => {
  const { session } = opened.client;
  expect([session.id, session.negotiatedTimeoutMs, session.chroot.prefix]).toEqual([1n, 10_000, "/app"]);
  expect([session.validUntil, session.connected]).toEqual([performance.now() + 7_500, true]);
  expect(coreOf(session).sessionId).toBe(1n);
  await opened.driver.session.expire();
  expect([session.connected, session.signal.aborted]).toEqual([false, true]);
});

it.each([
  ["a session", () => opened.client.session],
  ["batched()", () => batched(opened.client.session)],
])("a read of %s rejects when the session expires, and is not sent in the next session", async (_, operationsOf) => {
  const { driver } = opened;
  const reading = rejection(operationsOf().get("/a"));
  await driver.session.expire();
  await vi.advanceTimersByTimeAsync(1_000);
  await driver.session.connect();
  expect(await reading).toMatchObject({ code: "SESSION_EXPIRED" });
  expect(driver.session.log).toEqual([]);
});

it("whenConnected() resolves after a reconnect", async () => {
  await opened.driver.session.disconnect();
  const waiting = trackSettled(opened.client.session.whenConnected());
  await vi.advanceTimersByTimeAsync(1_000);
  expect(waiting.state).toBe("pending");
  await opened.driver.session.connect();
  expect(waiting.state).toBe("done");
});

it("whenConnected() rejects as not applied after timeoutMs", async () => {
  await opened.driver.session.disconnect();
  const waiting = rejection(opened.client.session.whenConnected({ timeoutMs: 100 }));
  await vi.advanceTimersByTimeAsync(100);
  expect(await waiting).toMatchObject({ code: "TIMEOUT", op: "whenConnected", outcome: "not-applied" });
});

it("batched() sends the creates of one tick as one transaction, and gathered reads as one request", async () => {
  const { client, driver } = opened;
  const operations = batched(client.session);
  driver.tree.create("/app");
  const creating = Promise.all([operations.create("/a"), operations.create("/a/b")]);
  await driver.session.serve();
  await creating;
  const reading = operations.gather(() => Promise.all([operations.children("/"), operations.children("/a")]));
  await driver.session.serve();
  expect(await reading).toEqual([["a"], ["b"]]);
  expect(driver.session.log.filter((request) => !request.startsWith("exists"))).toEqual(["multi", "multiRead"]);
});

it("sessionLocal() creates its state once for each session", async () => {
  const { client, driver } = opened;
  const stateOf = sessionLocal(({ id }) => ({ id }));
  const first = stateOf(client.session);
  expect(stateOf(client.session)).toBe(first);
  await driver.session.expire();
  await vi.advanceTimersByTimeAsync(1_000);
  await driver.session.connect();
  expect([first, stateOf(client.session)]).toEqual([{ id: 1n }, { id: 2n }]);
});
