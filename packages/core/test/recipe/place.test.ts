import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { enqueue, isFirst, type WaitResult, waitUntilFirst } from "../../src/recipe/acquire.ts";
import type { WaitQueue } from "../../src/recipe/wait-queue.ts";
import { type Opened, openClient } from "../support/open-client.ts";
import { rejection, turns, watched } from "../support/turns.ts";

const line: WaitQueue = { directory: "/l", marker: "lock-" };

let opened: Opened;

beforeEach(async () => {
  opened = await openClient();
  opened.driver.tree.create("/l");
});

afterEach(() => opened.client.close());

/** The requests' names, in the order in which they were sent. */
function sent(): string[] {
  return opened.driver.session.takeLog().map((request) => request.split(" ")[0] ?? request);
}

describe("lining up", () => {
  it("lists the line once for all who do so together, behind the last of them", async () => {
    const { session } = opened.client;
    const places = Promise.all(Array.from({ length: 3 }, () => enqueue(session, line)));
    await turns();
    expect(sent()).toEqual(["create2", "create2", "create2", "getChildren"]);
    await opened.driver.session.serve();
    expect((await places).map(isFirst)).toEqual([true, false, false]);
  });

  it("lists anew for who comes later", async () => {
    const { session } = opened.client;
    const first = enqueue(session, line);
    await turns();
    const second = enqueue(session, line);
    await turns();
    expect(sent()).toEqual(["create2", "getChildren", "create2", "getChildren"]);
    await opened.driver.session.serve();
    expect([isFirst(await first), isFirst(await second)]).toEqual([true, false]);
  });

  it("tells each of them when the listing has been asked for, so that more can be asked right behind it", async () => {
    const { session } = opened.client;
    const onListing = (): void => void session.exists("/l").catch(() => {});
    const places = Promise.all([enqueue(session, line, { onListing }), enqueue(session, line, { onListing })]);
    await turns();
    expect(sent()).toEqual(["create2", "create2", "getChildren", "exists", "exists"]);
    await opened.driver.session.serve();
    await places;
  });
});

describe("a long line in one session", () => {
  /** Lines up so many at once, and lets each of them wait. */
  async function waitingLine(
    length: number,
    signals: readonly AbortSignal[] = [],
  ): Promise<(readonly [string, Promise<WaitResult>])[]> {
    const { client, driver } = opened;
    const lining = Promise.all(Array.from({ length }, () => enqueue(client.session, line)));
    await driver.session.serve();
    const waiting = (await lining).map((place, index) => {
      const turn = waitUntilFirst(place, signals[index]);
      turn.catch(() => {});
      return [place.path, turn] as const;
    });
    await driver.session.serve();
    sent();
    return waiting;
  }

  it("is handed over from one to the next without being listed again", async () => {
    for (const [path, turn] of await waitingLine(50)) {
      expect(await turn).toMatchObject({ kind: "first" });
      opened.driver.tree.delete(path);
      await turns();
    }
    expect(sent()).not.toContain("getChildren");
  });

  it("is listed again by who waited behind one that left before its turn, and nobody is overtaken", async () => {
    const leaving = new AbortController();
    const [first, second, third] = await waitingLine(3, [new AbortController().signal, leaving.signal]);
    expect(await first?.[1]).toMatchObject({ kind: "first" });
    leaving.abort(new Error("enough"));
    await expect(second?.[1]).rejects.toThrow("enough");
    opened.driver.tree.delete(second?.[0] as string);
    const last = watched(third?.[1] as Promise<WaitResult>);
    await turns();
    expect(sent()).toContain("getChildren");
    await opened.driver.session.serve();
    expect(last.state).toBe("pending");
    opened.driver.tree.delete(first?.[0] as string);
    await turns();
    expect(await last.promise).toMatchObject({ kind: "first" });
  });
});

describe("a turn that comes when the session's time is up, as to a process that was frozen", () => {
  /** Waits behind another, whose deletion is heard of too late. */
  async function lateTurn(): Promise<ReturnType<typeof watched>> {
    const { driver, client } = opened;
    const { path: other } = driver.tree.create("/l/lock-0000000000");
    const lining = enqueue(client.session, line);
    await driver.session.serve();
    const turn = watched(waitUntilFirst(await lining, undefined));
    await driver.session.serve();
    driver.session.takeLog();
    driver.session.acknowledgedAt = performance.now() - 60_000;
    driver.tree.delete(other);
    await turns();
    expect(turn.state).toBe("pending");
    // The leader itself is asked: it knows which sessions live.
    expect(driver.session.log).toEqual(["multi"]);
    return turn;
  }

  it("is taken once a server has said that the session lives", async () => {
    const turn = await lateTurn();
    await opened.driver.session.serve();
    expect(await turn.promise).toMatchObject({ kind: "first" });
  });

  it("is none if the session has ended", async () => {
    const turn = await lateTurn();
    await opened.driver.session.expire();
    expect(await rejection(turn.promise)).toMatchObject({ code: "SESSION_EXPIRED" });
  });
});
