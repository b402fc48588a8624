import { type Client, connect, type Lease } from "@quorate/core";
import { NodeLease } from "@quorate/core/recipe";
import { Mutex, Semaphore } from "@quorate/lock";
import { DoubleBarrier, Queue } from "@quorate/sync";
import { type EnsembleSettings, type SimulatedEnsemble, simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import { type Held, leaseRecipes } from "../../simulation/support/lease-recipes.ts";
import { runs } from "../../simulation/support/runs.ts";
import { sleep } from "../../support/sleep.ts";

type Member = SimulatedEnsemble["members"][number];

/** `client` reaches only `follower`, and `other` only the leader. Both have the default settings. */
async function setUp(world: World, settings: EnsembleSettings = {}) {
  // The leader's pings and its expiries have any phase to each other.
  await world.run(Math.random() * 3_000);
  const ensemble = world.ensemble(settings);
  await world.run("2s");
  const leader = ensemble.leader ?? ensemble.member(1);
  const follower = ensemble.members.find((member) => member !== leader) ?? leader;
  const open = ({ name }: Member): Promise<Client> => connect(`${name}:2181`, { logger: false });
  return { ensemble, leader, follower, open, client: await open(follower), other: await open(leader) };
}

const isHeld = (lease: Held): boolean => performance.now() < lease.validUntil;

/** Whether `lease` is still valid when the servers delete the ephemeral znodes of its session. */
async function outlivesSession(client: Client, other: Client, lease: Held): Promise<() => Promise<boolean>> {
  const { path } = await client.create("/alive-", null, { mode: "ephemeral-sequential" });
  await other.sync(path);
  const deleted = other.watch(path)[Symbol.asyncIterator]().next();
  return () => deleted.then(() => isHeld(lease));
}

/** Delays the messages from one member to another until the returned function is called. */
function stall(from: Member, to: Member): () => void {
  const send = from.send.bind(from);
  const delayed: (() => void)[] = [];
  from.send = (peer, deliver) => (peer === to ? void delayed.push(deliver) : send(peer, deliver));
  return () => {
    from.send = send;
    for (const deliver of delayed) send(to, deliver);
  };
}

describe("if the holder's follower is cut off", () => {
  test.each(leaseRecipes)("the lease of $name ends before its session", ({ create }) =>
    simulate(runs(3), async (world) => {
      const { ensemble, follower, client, other } = await setUp(world);
      const lease = await new Promise<Held>((resolve) => {
        create(client, { onSuspended: "hold-until-deadline" })
          .run((held) => new Promise(() => resolve(held)))
          .catch(() => {});
      });
      const atExpiry = await outlivesSession(client, other, lease);
      await world.run(20_000 + Math.random() * 2_000);
      expect(isHeld(lease)).toBe(true);
      ensemble.partition([follower.id]);
      expect(await atExpiry()).toBe(false);
    }),
  );

  test("a holder that has waited for its lock, and keeps reading, loses it before the next holder starts", () =>
    simulate(runs(10), async (world) => {
      const { ensemble, follower, client, other } = await setUp(world);
      const first = await new Mutex(other, "/lock").acquire();
      const waiting = new Mutex(client, "/lock").acquire();
      await world.run("20s");
      await first.release();
      const lease = await waiting;
      setInterval(() => void client.exists("/").catch(() => {}), 200);
      ensemble.partition([follower.id]);
      await new Mutex(other, "/lock").acquire();
      expect(isHeld(lease)).toBe(false);
    }));

  test("take() returns no valid item after a slow schema, once another consumer has the item", () =>
    simulate(runs(5), async (world) => {
      const { ensemble, follower, client, other } = await setUp(world);
      const validate = async (value: unknown) => sleep(9_000).then(() => ({ value }));
      const schema = { "~standard": { version: 1, vendor: "test", validate } } as const;
      await new Queue(other, "/jobs").put("job");
      const taken: Held[] = [];
      new Queue(client, "/jobs", { schema }).take().then(
        (item) => taken.push(item),
        () => {},
      );
      await world.run(300 + Math.random() * 1_000);
      ensemble.partition([follower.id]);
      await new Queue(other, "/jobs").take();
      expect(taken.filter(isHeld)).toEqual([]);
    }));
});

describe("a NodeLease that begins long after the session's last write", () => {
  async function waitingRecipe(world: World, client: Client): Promise<() => Lease> {
    const { session, logger } = client;
    const { path, stat } = await session.create("/own", null, { mode: "ephemeral" });
    await world.run("20s");
    const options = { session, path, logger, subject: "own lock", czxid: stat.czxid, fencingToken: stat.czxid };
    return () => new NodeLease({ ...options, onSuspended: "hold-until-deadline" });
  }

  test("is valid immediately, and stays valid", () =>
    simulate(runs(3), async (world) => {
      const { client } = await setUp(world);
      const lease = (await waitingRecipe(world, client))();
      expect(isHeld(lease)).toBe(true);
      await world.run("1m");
      expect(isHeld(lease)).toBe(true);
    }));

  test("lasts one ping interval if its follower is already cut off", () =>
    simulate(runs(3), async (world) => {
      const { ensemble, follower, client } = await setUp(world);
      const begin = await waitingRecipe(world, client);
      ensemble.partition([follower.id]);
      await world.run("5s");
      const lease = begin();
      await world.run(1_700);
      expect(lease.signal.aborted).toBe(true);
    }));
});

test("a member that has waited long at a double barrier keeps its lease while the ensemble pauses for 3 s", () =>
  simulate(runs(3), async (world) => {
    const { ensemble, leader, client, other } = await setUp(world);
    const entering = new DoubleBarrier(client, "/barrier", { members: 2 }).enter();
    await world.run("20s");
    void new DoubleBarrier(other, "/barrier", { members: 2 }).enter();
    const lease = await entering;
    ensemble.pause(leader.id);
    await world.run("3s");
    ensemble.resume(leader.id);
    await world.run("10s");
    expect(isHeld(lease)).toBe(true);
  }));

// Seed 5 is the first that fails without the ping between two heartbeats.
test("with a tick of 3 s, holders that wrote just before their follower crashes lose their locks first", () =>
  simulate(runs(15), async (world) => {
    const { ensemble, follower, open, other } = await setUp(world, { tickTimeMs: 3_000 });
    const leases: Lease[] = [];
    for (let index = 0; index < 12; index++) {
      leases.push(await new Mutex(await open(follower), `/locks/${index}`).acquire());
      await world.run(Math.random() * 300);
    }
    const overlaps = leases.map((lease, index) =>
      new Mutex(other, `/locks/${index}`).acquire().then(() => isHeld(lease)),
    );
    await world.run(4_000 + Math.random() * 6_000);
    await Promise.all(leases.map((lease) => lease.transaction().commit()));
    ensemble.kill(follower.id);
    expect(await Promise.all(overlaps)).not.toContain(true);
  }));

test("a holder that keeps writing loses its lock first if its follower's link stalls in one direction, and then in the other", () =>
  simulate(runs(150), async (world) => {
    const { leader, follower, client, other } = await setUp(world);
    const lease = await new Mutex(client, "/lock").acquire();
    const next = new Mutex(other, "/lock").acquire();
    setInterval(() => void client.set("/", null).catch(() => {}), 100);
    await world.run(2_000 + Math.random() * 2_000);
    const endStall = stall(leader, follower);
    await world.run(1_500 + Math.random() * 2_000);
    endStall();
    stall(follower, leader);
    await next;
    expect(isHeld(lease)).toBe(false);
  }));

test("a write at the end of a stall does not extend the deadline beyond the stall's first write", () =>
  simulate(runs(10), async (world) => {
    const { leader, follower, client } = await setUp(world);
    const lease = await new Mutex(client, "/lock").acquire();
    const endStall = stall(leader, follower);
    const firstAt = performance.now();
    const first = client.set("/", null);
    await world.run(900);
    const last = client.set("/", null);
    await world.run(10);
    endStall();
    await Promise.all([first, last]);
    expect(lease.validUntil - firstAt).toBeLessThan(7_600);
  }));

test("an idle holder keeps its lock while every commit takes 4 s", () =>
  simulate(runs(3), async (world) => {
    const { leader, follower, client } = await setUp(world);
    const lease = await new Mutex(client, "/lock").acquire();
    const send = follower.send.bind(follower);
    const startedAt = world.now;
    follower.send = (peer, deliver) => {
      const delayMs = peer === leader ? Math.min(4_000, (world.now - startedAt) / 10) : 0;
      setTimeout(() => send(peer, deliver), delayMs);
    };
    await world.run("2m");
    expect(isHeld(lease)).toBe(true);
  }));

test("enter() of a double barrier rejects if its client closes while it confirms the session", () =>
  simulate(runs(1), async (world) => {
    const { leader, follower, client, other } = await setUp(world);
    const entering = new DoubleBarrier(client, "/barrier", { members: 2 }).enter().catch((error: unknown) => error);
    await world.run("20s");
    stall(follower, leader);
    await new DoubleBarrier(other, "/barrier", { members: 2 }).enter();
    await world.run("1s");
    await client.close();
    expect(await entering).toMatchObject({ code: "CLOSED" });
  }));

test("a handover after a long wait confirms the session with a heartbeat, which leaves no failure in an audit log", () =>
  simulate(runs(1), async (world) => {
    const { ensemble, client, other } = await setUp(world);
    const first = await new Mutex(other, "/lock").acquire();
    const waiting = new Mutex(client, "/lock").acquire();
    await world.run("20s");
    await first.release();
    let otherThanHeartbeats = 0;
    ensemble.onCommit(() => void otherThanHeartbeats++);
    expect((await waiting).validUntil - performance.now()).toBeGreaterThan(7_000);
    expect(otherThanHeartbeats).toBe(0);
  }));

test("a holder that keeps writing keeps its lock through repeated stalls of its follower's link", () =>
  simulate(runs(3), async (world) => {
    const { leader, follower, client } = await setUp(world);
    const lease = await new Mutex(client, "/lock").acquire();
    setInterval(() => void client.set("/", null).catch(() => {}), 100);
    for (let count = 0; count < 10; count++) {
      const endStall = stall(leader, follower);
      await world.run("3s");
      endStall();
      await world.run("2s");
    }
    expect(isHeld(lease)).toBe(true);
  }));

test("an idle holder keeps its lock while its server throttles most requests", () =>
  simulate(runs(10), async (world) => {
    const { ensemble, follower, client } = await setUp(world);
    const lease = await new Mutex(client, "/lock").acquire();
    ensemble.throttle(follower.id, 0.8);
    await world.run("2m");
    expect(isHeld(lease)).toBe(true);
  }));

test("only a holder sends heartbeats, and not a waiter or a former holder", () =>
  simulate(runs(1), async (world) => {
    const { client, other } = await setUp(world);
    const lastZxid = async (): Promise<bigint> => (await other.set("/", null)).mzxid;
    const writesInAMinute = async (): Promise<number> => {
      await world.run("1s");
      const before = await lastZxid();
      await world.run("1m");
      return Number((await lastZxid()) - before) - 1;
    };
    const lease = await new Semaphore(client, "/permits", { limit: 1 }).acquire();
    const next = new Semaphore(other, "/permits", { limit: 1 }).acquire();
    expect(await writesInAMinute()).toBe(36);
    await lease.release();
    await (await next).release();
    // The clients delete their empty containers.
    await world.run("2m");
    expect(await writesInAMinute()).toBe(0);
  }));

/** Takes a lock in a process that keeps blocking its event loop, for 2.8 s with gaps that are shorter than a commit. */
async function blockingHolder(world: World) {
  const { ensemble, leader, follower, open, other } = await setUp(world);
  const send = follower.send.bind(follower);
  follower.send = (peer, deliver) => void setTimeout(() => send(peer, deliver), peer === leader ? 250 : 0);
  let lease: Lease | undefined;
  const holder = world.process("holder", async () => {
    lease = await new Mutex(await open(follower), "/lock").acquire();
    setInterval(() => lease?.validUntil, 50);
  });
  await world.run(5_000 + Math.random() * 2_000);
  const block = async (): Promise<void> => {
    holder.pause();
    await world.run(2_800);
    holder.resume();
    await world.run(60);
  };
  return { ensemble, follower, other, block, lease: lease ?? expect.fail("the lock was not acquired") };
}

test("a holder keeps its lock through repeated blocks of its event loop, although it reads each heartbeat's response late", () =>
  simulate(runs(10), async (world) => {
    const { lease, block } = await blockingHolder(world);
    for (let count = 0; count < 20; count++) await block();
    expect(lease.signal.aborted).toBe(false);
  }));

test("a holder whose event loop keeps blocking loses its lock first if its follower is cut off", () =>
  simulate(runs(20), async (world) => {
    const { ensemble, follower, other, lease, block } = await blockingHolder(world);
    const overlap = new Mutex(other, "/lock").acquire().then(() => isHeld(lease));
    setTimeout(() => ensemble.partition([follower.id]), Math.random() * 15_000);
    for (let count = 0; count < 12; count++) await block();
    expect(await overlap).toBe(false);
  }));
