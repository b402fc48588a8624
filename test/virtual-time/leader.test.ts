import { type Client, connect } from "@quorate/core";
import { LeaderLatch, type Term } from "@quorate/leader";
import type { ReplyMatch } from "@quorate/testing";
import { describe, expect, test } from "vitest";
import { type FaultFixture, useFaultFixture } from "../faults/support/fault-fixture.ts";
import { eventsOf, statesOf } from "../faults/support/recorders.ts";
import type { Routes } from "../faults/support/routes.ts";
import { isLive, memberOf } from "../faults/support/server-view.ts";
import { eventually } from "../support/eventually.ts";
import type { Servers } from "../support/servers/servers.ts";

let ensemble: Servers;
let routes: Routes;
let client: Client;
let observer: Client;
/** A path for this test only. */
let root: string;
let path: string;
let expire: FaultFixture["expire"];

useFaultFixture("leaders", (fixture) => {
  ({ ensemble, routes, client, observer, expire, path: root } = fixture);
  path = `${root}/x`;
});

interface Node {
  readonly id: string;
  readonly czxid: bigint;
  readonly owner: bigint;
}

/** The candidates' znodes on the servers, in queue order. */
async function nodes(): Promise<Node[]> {
  await observer.sync(path, { quorum: true });
  if ((await observer.exists(path)) === undefined) return [];
  const found: Node[] = [];
  for (const name of await observer.children(path)) {
    const { data, stat } = await observer.get(`${path}/${name}`);
    found.push({ id: Buffer.from(data ?? []).toString(), czxid: stat.czxid, owner: stat.ephemeralOwner });
  }
  return found.sort((a, b) => Number(a.czxid - b.czxid));
}

/** Contends until the client is closed. `wins` collects the terms, and `log` records the start and the end of each. */
function contender(latch: LeaderLatch): { readonly wins: Term[]; readonly log: string[] } {
  const seen = { wins: [] as Term[], log: [] as string[] };
  void (async () => {
    for await (const term of latch.terms()) {
      seen.log.push(`begin ${seen.wins.push(term)}`);
      const number = seen.wins.length;
      term.signal.addEventListener("abort", () => {
        seen.log.push(`end ${number} ${(term.signal.reason as { reason: string }).reason}`);
      });
    }
  })();
  return seen;
}

function isHeld(term: Term | undefined): boolean {
  try {
    term?.assertHeld();
    return term !== undefined;
  } catch {
    return false;
  }
}

test("when the server expires the leader's session, its term ends, the next candidate leads, and the old leader rejoins", async () => {
  const a = contender(new LeaderLatch(client, path, { id: "a" }));
  await eventually(() => a.wins.length === 1);
  const old = client.session;
  const b = contender(new LeaderLatch(observer, path, { id: "b" }));
  await eventually(async () => (await nodes()).length === 2);
  await expire();
  await eventually(() => b.wins.length === 1);
  await eventually(async () => (await nodes()).map(({ id }) => id).join() === "b,a");
  // The znode is deleted with the session, and a client that is still connected may see that event first.
  const ended = expect.stringMatching(/^end 1 (session-ended|node-deleted)$/);
  expect(a.log).toEqual(["begin 1", ended]);
  expect((await nodes()).map(({ owner }) => owner)).toEqual([observer.session.id, client.session.id]);
  expect(await isLive(ensemble, old.id)).toBe(false);
  await b.wins[0]?.release();
  await eventually(() => a.wins.length === 2);
  const [first, second] = a.wins;
  expect(second?.fencingToken).toBeGreaterThan(b.wins[0]?.fencingToken ?? 0n);
  expect(b.wins[0]?.fencingToken).toBeGreaterThan(first?.fencingToken ?? 0n);
  expect(a.log).toEqual(["begin 1", ended, "begin 2"]);
});

test("a leader in a silent partition ends its term before the servers elect another candidate", async () => {
  const a = contender(new LeaderLatch(client, path, { id: "a" }));
  await eventually(() => a.wins.length === 1);
  const beliefs: boolean[] = [];
  const next = new LeaderLatch(observer, path, { id: "b" }).run(async (term) => {
    beliefs.push(isHeld(a.wins[0]));
    await observer.create("/won-by-b").catch(() => {});
    return term.fencingToken;
  });
  await eventually(async () => (await nodes()).length === 2);
  routes.mode = "blackhole";
  const stale = a.wins[0]?.transaction().create("/won-by-a").commit();
  stale?.catch(() => {});
  expect(await next).toBeGreaterThan(a.wins[0]?.fencingToken ?? 0n);
  expect(beliefs).toEqual([false]);
  expect(a.log).toEqual(["begin 1", "end 1 deadline-passed"]);
  await expect(stale).rejects.toMatchObject({
    code: expect.stringMatching(/CONNECTION_LOSS|LEASE_LOST|SESSION_EXPIRED/),
  });
  await observer.sync("/");
  expect(await observer.exists("/won-by-a")).toBeUndefined();
  routes.mode = "pass";
  await eventually(() => a.wins.length === 2);
  expect((await nodes()).map(({ owner }) => owner)).toEqual([client.session.id]);
});

test("a latch does not lead while the znode of its own abandoned session is still first", async () => {
  const a = contender(new LeaderLatch(client, path, { id: "a" }));
  await eventually(() => a.wins.length === 1);
  const old = client.session;
  routes.mode = "blackhole";
  await eventually(() => client.state === "lost");
  routes.mode = "pass";
  await eventually(() => a.wins.length === 2);
  // The servers deleted the old znode before the new term began.
  const [first, ...others] = await nodes();
  expect(others).toEqual([]);
  expect(first).toMatchObject({ owner: client.session.id, czxid: a.wins[1]?.fencingToken });
  expect(await isLive(ensemble, old.id)).toBe(false);
  expect(a.log).toEqual(["begin 1", "end 1 deadline-passed", "begin 2"]);
});

describe("a reconnect in the same session", () => {
  async function reconnect(): Promise<void> {
    routes.mode = "refuse";
    routes.cut();
    await eventually(() => client.state === "suspended");
    routes.mode = "pass";
    await eventually(() => client.state === "connected");
  }

  test("has no effect on the leader, on waiting candidates or on watchers", async () => {
    const a = contender(new LeaderLatch(client, path, { id: "a" }));
    const other = `${path}-other`;
    await eventually(() => a.wins.length === 1);
    const holder = contender(new LeaderLatch(observer, other, { id: "holder" }));
    await eventually(() => holder.wins.length === 1);
    const waiter = contender(new LeaderLatch(client, other, { id: "waiter" }));
    await eventually(async () => (await observer.children(other)).length === 2);
    const before = [await nodes(), await observer.children(other)];
    // Do not watch an ancestor: the servers may reap the containers of earlier tests at any time.
    await using watch = observer.watch(root, { mode: "recursive" });
    const events = eventsOf(watch);
    await watch.ready;
    const { id } = client.session;
    const states = statesOf(client);
    for (let round = 0; round < 3; round++) {
      await reconnect();
      a.wins[0]?.assertHeld();
    }
    await observer.create(`${path}-marker`);
    await eventually(() => events.includes(`created ${path}-marker`));
    expect(events.filter((event) => !event.endsWith("-marker"))).toEqual([]);
    expect([await nodes(), await observer.children(other)]).toEqual(before);
    expect(client.session.id).toBe(id);
    expect(states).toContain("suspended");
    expect([a.log, waiter.log]).toEqual([["begin 1"], []]);
    await holder.wins[0]?.release();
    await eventually(() => waiter.wins.length === 1);
  });

  test("ends the term with onSuspended: abort, and the latch rejoins with a new znode", async () => {
    const a = contender(new LeaderLatch(client, path, { id: "a", onSuspended: "abort" }));
    await eventually(() => a.wins.length === 1);
    const [before] = await nodes();
    const b = contender(new LeaderLatch(observer, path, { id: "b" }));
    await eventually(async () => (await nodes()).length === 2);
    await reconnect();
    await eventually(() => b.wins.length === 1);
    expect(a.log).toEqual(["begin 1", "end 1 suspended"]);
    await eventually(async () => (await nodes()).map(({ id }) => id).join() === "b,a");
    expect((await nodes()).map(({ czxid }) => czxid)).not.toContain(before?.czxid);
    expect(isHeld(a.wins[0])).toBe(false);
  });
});

describe("lost responses", () => {
  const creates = ["create", "create2"] as const;

  test.each([
    ["the create", [{ op: creates, path: /\/_c_/ }]],
    ["the listing", [{ op: "getChildren" }]],
    ["the create and the search for its znode", [{ op: creates, path: /\/_c_/ }, { path: /_sync_/ }]],
  ] as readonly (readonly [string, readonly ReplyMatch[]])[])(
    "terms() leads with one znode and leaves none behind if the response to %s is lost",
    async (_, matches) => {
      await observer.create(path, "", { parents: true });
      const dropped = (async () => {
        for (const match of matches) await routes.dropReply(match).dropped;
      })();
      const terms = new LeaderLatch(client, path, { id: "a" }).terms();
      const { value: term } = await terms.next();
      await dropped;
      const [first, ...others] = await nodes();
      expect(others).toEqual([]);
      expect(first).toMatchObject({ id: "a", czxid: term?.fencingToken, owner: client.session.id });
      await terms.return?.();
      expect(await nodes()).toEqual([]);
    },
  );

  test("return() leaves no znode at whatever point of the enqueue it is called", async () => {
    await observer.create(path, "", { parents: true });
    for (const proxy of routes.proxies.values()) proxy.delayMs = 20;
    for (let afterMs = 0; afterMs <= 100; afterMs += 20) {
      const terms = new LeaderLatch(client, path, { id: "a" }).terms();
      const waiting = terms.next();
      await new Promise((resolve) => setTimeout(resolve, afterMs));
      await terms.return?.();
      await waiting;
      // Wait for any request that is still in flight.
      await client.sync(path);
      await eventually(async () => (await nodes()).length === 0);
    }
  });
});

test("a waiting candidate keeps its position and later leads after its server is killed", async () => {
  const holder = contender(new LeaderLatch(observer, path, { id: "holder" }));
  await eventually(() => holder.wins.length === 1);
  // This session outlasts the ensemble's own leader election.
  await using patient = await connect(routes.connectString, { sessionTimeoutMs: 20_000 });
  const a = contender(new LeaderLatch(patient, path, { id: "a" }));
  await eventually(async () => (await nodes()).length === 2);
  const before = await nodes();
  const serving = await memberOf(ensemble, patient);
  await ensemble.kill(serving);
  await eventually(async () => patient.state === "connected" && (await memberOf(ensemble, patient)) !== serving);
  expect(await nodes()).toEqual(before);
  expect(a.wins).toEqual([]);
  await holder.wins[0]?.release();
  await eventually(() => a.wins.length === 1);
  expect(a.wins[0]?.fencingToken).toBe(before[1]?.czxid);
});

test("there is exactly one leader and both candidates are queued after each restart of all servers", async () => {
  const seen = [
    contender(new LeaderLatch(client, path, { id: "a" })),
    contender(new LeaderLatch(observer, path, { id: "b" })),
  ];
  for (let round = 0; round < 2; round++) {
    await eventually(async () => (await nodes()).length === 2);
    for (const { id } of ensemble.members) await ensemble.kill(id);
    for (const { id } of ensemble.members) await ensemble.start(id);
    await ensemble.ready();
    await eventually(
      async () => {
        const [first, second, ...more] = await nodes();
        const held = seen.flatMap(({ wins }) => wins).filter((term) => isHeld(term));
        return second !== undefined && more.length === 0 && held.length === 1 && held[0]?.fencingToken === first?.czxid;
      },
      { boundMs: 60_000 },
    );
  }
});
