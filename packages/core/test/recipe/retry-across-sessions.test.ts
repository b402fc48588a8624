import { expect, it, vi } from "vitest";
import { flushMicrotasks, rejection, trackSettled } from "../../../../test/support/fake/turns.ts";
import { retryAcrossSessions } from "../../src/recipe/retry.ts";
import type { Session } from "../../src/session/session.ts";
import { clientForEach } from "../support/client-for-each.ts";

const opened = clientForEach();

/** Retries until /a exists. */
const lookup = (sessions: Session[] = [], signal?: AbortSignal): Promise<string> =>
  retryAcrossSessions(opened.client, signal, async (session) => {
    sessions.push(session);
    return (await session.exists("/a")) === undefined ? undefined : "found";
  });

it("retryAcrossSessions() retries in the same session if the attempt returns undefined", async () => {
  const found = trackSettled(lookup());
  await flushMicrotasks();
  await opened.driver.session.serve(1);
  expect(found.state).toBe("pending");
  opened.driver.tree.create("/a");
  await opened.driver.session.serve();
  expect(await found.promise).toBe("found");
});

it("retryAcrossSessions() retries in the next session if the session expires during the attempt", async () => {
  const sessions: Session[] = [];
  const found = trackSettled(lookup(sessions));
  await flushMicrotasks();
  opened.driver.tree.create("/a");
  await opened.driver.session.expire();
  expect(found.state).toBe("pending");
  await opened.driver.session.connect();
  await opened.driver.session.serve();
  expect(await found.promise).toBe("found");
  expect(sessions[1]).not.toBe(sessions[0]);
});

it("retryAcrossSessions() retries in the next session after any error of an attempt whose session has ended", async () => {
  const first = opened.client.session;
  const result = trackSettled(
    retryAcrossSessions(opened.client, undefined, async (session) => {
      if (session !== first) return "retried";
      await opened.driver.session.expire();
      throw new Error("the lease was lost");
    }),
  );
  await vi.advanceTimersByTimeAsync(100);
  await opened.driver.session.connect();
  expect(await result.promise).toBe("retried");
});

it("retryAcrossSessions() rejects on an error in a live session, on an abort and on close()", async () => {
  const refused = retryAcrossSessions(opened.client, undefined, () => Promise.reject(new Error("no")));
  expect(await rejection(refused)).toEqual(new Error("no"));
  const controller = new AbortController();
  const aborted = retryAcrossSessions(opened.client, controller.signal, async () => {
    controller.abort(new Error("enough"));
    await opened.driver.session.expire();
    controller.signal.throwIfAborted();
  });
  expect(await rejection(aborted)).toEqual(new Error("enough"));
  await opened.driver.session.connect();
  const closed = trackSettled(lookup());
  await flushMicrotasks();
  void opened.client.close();
  expect(await rejection(closed.promise)).toMatchObject({ code: "CLOSED" });
});
