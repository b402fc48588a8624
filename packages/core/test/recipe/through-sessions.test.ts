import { expect, it } from "vitest";
import { retryAcrossSessions } from "../../src/recipe/in-session.ts";
import type { Session } from "../../src/session/session.ts";
import { clientForEach } from "../support/client-for-each.ts";
import { rejection, turns, watched } from "../support/turns.ts";

const opened = clientForEach();

/** Asks for a znode that comes to be. */
const asking = (sessions: Session[] = [], signal?: AbortSignal): Promise<string> =>
  retryAcrossSessions(opened.client, signal, async (session) => {
    sessions.push(session);
    return (await session.exists("/a")) === undefined ? undefined : "found";
  });

it("asks again in the same session after undefined", async () => {
  const found = watched(asking());
  await turns();
  await opened.driver.session.serve(1);
  expect(found.state).toBe("pending");
  opened.driver.tree.create("/a");
  await opened.driver.session.serve();
  expect(await found.promise).toBe("found");
});

it("goes on in the next session when one is lost under it", async () => {
  const sessions: Session[] = [];
  const found = watched(asking(sessions));
  await turns();
  opened.driver.tree.create("/a");
  await opened.driver.session.expire();
  expect(found.state).toBe("pending");
  await opened.driver.session.connect();
  await opened.driver.session.serve();
  expect(await found.promise).toBe("found");
  expect(sessions[1]).not.toBe(sessions[0]);
});

it("ends with what fails while the session lives, with the signal, and with the client", async () => {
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
  const closed = watched(asking());
  await turns();
  void opened.client.close();
  expect(await rejection(closed.promise)).toMatchObject({ code: "CLOSED" });
});
