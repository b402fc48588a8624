import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { LeaderLatch, type Term } from "@quorate/leader";
import { EphemeralNode, Group } from "@quorate/liveness";
import { Mutex } from "@quorate/lock";
import { SharedValue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { afterEach, beforeEach, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { waitForContenders } from "../support/recipes/lock-queue.ts";

/** Faults that affect all clients: the server loses its data, freezes for longer than any session, or restarts. */

let server: EmbeddedServer;
let clients: readonly [Client, Client];
let terms: Term[];

beforeEach(async () => {
  server = await EmbeddedServer.start({ tickTimeMs: 200 });
  // Longer than the minimum, so that the sessions survive a brief stall of this process.
  const open = (): Promise<Client> => connect(server.connectString, { sessionTimeoutMs: 2_500 });
  clients = [await open(), await open()];
  terms = [];
  for (const [index, client] of clients.entries()) {
    const latch = new LeaderLatch(client, "/latch", { id: `${index}` });
    void latch
      .run(async (term) => {
        terms.push(term);
        await term.ended;
      })
      .catch(() => {});
    await waitForContenders(client, "/latch", index + 1);
  }
  await eventually(() => terms.length === 1);
});

afterEach(async () => {
  await Promise.all(clients.map((client) => client.close()));
  await server.close();
});

/** Waits until exactly one participant holds a term, and it is first in the server's queue. */
async function oneLeads(): Promise<void> {
  await eventually(async () => {
    const held = terms.filter((term) => isHeld(term));
    const participants = await new LeaderLatch(clients[0], "/latch").participants();
    return held.length === 1 && participants.length === 2 && held[0]?.fencingToken === participants[0]?.fencingToken;
  });
}

function isHeld(term: Term): boolean {
  try {
    term.assertHeld();
    return true;
  } catch {
    return false;
  }
}

test("after the server loses all data, a leader is elected, group members rejoin and a waiter acquires the lock", async () => {
  const [one, two] = clients;
  const group = new Group(one, "/group");
  const members = [await group.join("one", "1"), await new Group(two, "/group").join("two", "2")];
  const lease = await new Mutex(one, "/lock").acquire();
  const waiting = new Mutex(two, "/lock").acquire();
  await waitForContenders(two, "/lock", 2);
  const { port } = server;
  await server.close();
  server = await EmbeddedServer.start({ port, tickTimeMs: 200 });
  await eventually(() => lease.signal.aborted);
  await (await waiting).release();
  await oneLeads();
  await eventually(async () => members.every(({ isPresent }) => isPresent) && (await group.members()).length === 2);
  expect(terms[0]?.signal.reason).toMatchObject({ code: "LEASE_LOST", reason: "deadline-passed" });
});

test("after the server loses all data, ConfigWatcher and SharedValue pick up newly written values", async () => {
  const [one] = clients;
  await one.create("/config", JSON.stringify("before"));
  await using config = await ConfigWatcher.open(one, "/config");
  const values: unknown[] = [];
  void (async () => {
    for await (const state of new SharedValue(one, "/config").watch()) {
      if (state.kind === "value") values.push(state.value);
    }
  })();
  await eventually(() => values.length === 1);
  const { port } = server;
  await server.close();
  server = await EmbeddedServer.start({ port, tickTimeMs: 200 });
  await using another = await connect(server.connectString);
  // The new server's zxids start from zero again.
  await another.create("/config", JSON.stringify("after"));
  await eventually(() => config.value === "after" && !config.stale && values.at(-1) === "after");
  await another.set("/config", JSON.stringify("later"));
  await eventually(() => config.value === "later" && values.at(-1) === "later");
  expect(values).toEqual(["before", "after", "later"]);
});

test("when the server freezes beyond the session timeout, clients drop their leases before it expires their sessions", async () => {
  const [one, two] = clients;
  const node = await EphemeralNode.keep(one, "/node");
  const lease = await new Mutex(one, "/lock").acquire();
  const old = [one.session.id, two.session.id];
  server.freeze();
  // The state reads the clock, so it can change a moment before the signals abort.
  await eventually(() => clients.every(({ state, session }) => state === "lost" && session.signal.aborted));
  // The clients used their own clocks: the server has sent nothing and expired nothing.
  expect(server.leaks().sessions).toEqual(expect.arrayContaining(old));
  expect([lease.signal.reason, terms[0]?.signal.reason]).toMatchObject([
    { reason: "deadline-passed" },
    { reason: "deadline-passed" },
  ]);
  expect(node.isPresent).toBe(false);
  const late = lease.transaction().create("/late").commit();
  await expect(late).rejects.toMatchObject({ code: "LEASE_LOST" });
  server.thaw();
  await oneLeads();
  await eventually(() => node.isPresent);
  await (await new Mutex(two, "/lock").acquire()).release();
  expect(await two.exists("/late")).toBeUndefined();
  await eventually(() => server.leaks().sessions.every((id) => !old.includes(id)));
});

test("a restart within the session timeout causes no writes and keeps leases, terms and ephemeral znodes", async () => {
  const [one, two] = clients;
  const node = await EphemeralNode.keep(one, "/node");
  const lease = await new Mutex(one, "/lock").acquire();
  const waiting = new Mutex(two, "/lock").acquire();
  await waitForContenders(two, "/lock", 2);
  const { lastZxid } = server.stats;
  await server.restart();
  await eventually(() => clients.every(({ state }) => state === "connected"));
  await Promise.all(clients.map((client) => client.sync("/")));
  // Not a single write.
  expect(server.stats.lastZxid).toBe(lastZxid);
  expect([node.isPresent, lease.signal.aborted, terms.length, terms[0]?.signal.aborted]).toEqual([
    true,
    false,
    1,
    false,
  ]);
  await lease.release();
  await (await waiting).release();
});
