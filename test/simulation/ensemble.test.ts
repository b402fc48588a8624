import { type Client, type ConnectOptions, connect } from "@quorate/core";
import { CreateMode } from "@quorate/protocol";
import { simulate, type World } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { parseSrvr } from "../../packages/testing/src/ensemble/ensemble-member.ts";
import type { SimulatedEnsemble } from "../../packages/testing/src/simulation/ensemble/ensemble.ts";
import type { Member } from "../../packages/testing/src/simulation/ensemble/member.ts";
import type { SimulatedWorld } from "../../packages/testing/src/simulation/world.ts";
import { describeFrame, RawConnection } from "../conformance/support/raw-connection.ts";
import { create } from "../conformance/support/wire-case.ts";
import { text } from "../support/bytes.ts";
import { eventually } from "../support/eventually.ts";
import { failureOf } from "../support/failures.ts";
import { ask } from "../support/network/wire.ts";

interface Scene {
  readonly world: World;
  readonly ensemble: SimulatedEnsemble;
  readonly leader: Member;
  readonly followers: readonly [Member, Member];
}

/** Three members that have agreed on a leader. */
function onThree(runs: number, play: (scene: Scene) => Promise<void>): Promise<void> {
  return simulate({ runs }, async (world) => {
    const ensemble = world.ensemble();
    const leader = await eventually(() => ensemble.leader);
    await eventually(() => ensemble.members.every(({ isServing }) => isServing));
    const followers = ensemble.members.filter((member) => member !== leader) as [Member, Member];
    await play({ world, ensemble, leader, followers });
  });
}

/** Connects a client to this member only. */
function at(member: Member, options: ConnectOptions = {}): Promise<Client> {
  return connect(addressOf(member), { retry: false, ...options });
}

function addressOf({ name }: Member): string {
  return `${name}:2181`;
}

async function valueOf(client: Client, path = "/n"): Promise<string> {
  return text((await client.get(path)).data);
}

async function isServed(member: Member): Promise<boolean> {
  const client = await at(member, { connectTimeoutMs: 500 }).catch(() => undefined);
  await client?.close();
  return client !== undefined;
}

test("a partitioned follower serves stale reads, and sync() blocks until it has caught up", () =>
  onThree(10, async ({ ensemble, followers: [lagging, other] }) => {
    await using reader = await at(lagging);
    await using writer = await at(other);
    await writer.create("/n", "old");
    await reader.sync("/n");
    ensemble.partition([lagging.id]);
    await writer.set("/n", "new");
    expect(await valueOf(reader)).toBe("old");
    let isSynced = false;
    const synced = reader.sync("/n").then(() => {
      isSynced = true;
    });
    await new Promise((resolve) => setTimeout(resolve, 2_000));
    expect(isSynced).toBe(false);
    ensemble.heal();
    await synced;
    expect(await valueOf(reader)).toBe("new");
  }));

test("sync() catches up to the leader's state at the time of the request, and no further", () =>
  onThree(10, async ({ world, leader, followers: [far, near] }) => {
    await using reader = await at(far);
    await using writer = await at(near);
    await writer.create("/n", "0");
    (world as SimulatedWorld).network.link(leader.host, far.host).delayMs = 500;
    await writer.set("/n", "1");
    const synced = reader.sync("/n");
    await new Promise((resolve) => setTimeout(resolve, 100));
    await writer.set("/n", "2");
    await synced;
    expect(await valueOf(reader)).toBe("1");
  }));

test("a partitioned leader still serves reads and sync(), but commits no writes", () =>
  onThree(10, async ({ ensemble, leader }) => {
    await using client = await at(leader);
    await client.create("/n", "old");
    ensemble.partition([leader.id]);
    await client.sync("/n");
    expect(await valueOf(client)).toBe("old");
    expect(await failureOf(client.set("/n", "new"))).toMatchObject({ code: "CONNECTION_LOSS", outcome: "unknown" });
    // It steps down after five ticks without a message from its followers.
    await eventually(() => !leader.isServing, { boundMs: 15_000 });
  }));

test("an acknowledged write survives the leader's crash, and an in-flight write may or may not", async () => {
  const outcomes = new Set<string>();
  await onThree(60, async ({ world, ensemble, leader, followers: [follower] }) => {
    const writer = await at(follower);
    await writer.create("/n", "acknowledged");
    const changed = writer.set("/n", "in flight").then(
      () => "acknowledged",
      () => "unknown",
    );
    await world.run(Math.random() * 2);
    ensemble.kill(leader.id);
    const outcome = await changed;
    await writer.close();
    await using reader = await connect(ensemble.connectString);
    await reader.sync("/n");
    const value = await valueOf(reader);
    if (outcome === "acknowledged") expect(value).toBe("in flight");
    outcomes.add(`${outcome}: ${value}`);
  });
  expect([...outcomes].sort()).toEqual(["acknowledged: in flight", "unknown: acknowledged", "unknown: in flight"]);
});

test("a committed value is not overwritten by the unreplicated proposals of earlier leaders", () =>
  onThree(20, async ({ world, ensemble, leader: first, followers: [witness, second] }) => {
    const opened = new RawConnection(addressOf(second));
    const { sessionId = 0n, passwd = null } = (await opened.hello({ timeOut: 30_000 }))?.response ?? {};
    await create(opened, "/n");
    /** Reads with the existing session, because opening a new one would be a write. */
    const agreed = async (): Promise<string> => {
      await eventually(() => witness.isServing);
      const client = new RawConnection(addressOf(witness));
      await client.hello({ sessionId, passwd });
      return text((await client.call({ op: "getData", path: "/n", watch: false })).data);
    };
    /** Kills the member while it alone has logged a write. */
    const dieWith = async (member: Member, change: string): Promise<void> => {
      const client = new RawConnection(addressOf(member));
      await client.hello({ sessionId, passwd });
      ensemble.partition([member.id]);
      client.request({ op: "setData", path: "/n", data: Buffer.from(change), version: -1 });
      await world.run(10);
      ensemble.kill(member.id);
      await world.run(10);
      ensemble.heal();
    };
    await dieWith(first, "of the first");
    await eventually(() => ensemble.leader === second && witness.isServing);
    await dieWith(second, "of the second");
    ensemble.start(first.id);
    const before = await agreed();
    ensemble.kill(first.id);
    ensemble.start(second.id);
    await world.run(10);
    expect(await agreed()).toBe(before);
  }));

test.each([3, 5])("%i members under random faults lose no acknowledged write and converge", (size) =>
  simulate({ runs: 15 }, async (world) => {
    const ensemble = world.ensemble({ members: size });
    const { members } = ensemble;
    const random = (count: number): number => Math.floor(Math.random() * count);
    let acknowledged = 0;
    let isOver = false;
    world.process("writer", async () => {
      await using client = await connect(ensemble.connectString, { connectTimeoutMs: 3_600_000, retry: false });
      await client.create("/n", "0").catch(() => {});
      for (let value = 1; !isOver; value++) {
        // Retry until acknowledged, so that the znode's value is never below the acknowledged one.
        while (!(await client.set("/n", `${value}`).catch(() => undefined))) await client.whenConnected();
        acknowledged = value;
        await new Promise((resolve) => setTimeout(resolve, random(500)));
      }
    });
    const recover = (member: Member): void => {
      member.start();
      ensemble.resume(member.id);
    };
    for (let fault = 0; fault < 25; fault++) {
      await world.run(random(4_000));
      const { id } = members[random(size)] as Member;
      [() => ensemble.partition([id]), () => ensemble.pause(id), () => ensemble.kill(id)][random(3)]?.();
      await world.run(random(random(3) === 0 ? 15_000 : 3_000));
      if (random(2) === 0) ensemble.heal();
      for (const member of members) if (random(2) === 0) recover(member);
    }
    ensemble.heal();
    for (const member of members) recover(member);
    await eventually(() => ensemble.leader !== undefined && members.every(({ isServing }) => isServing));
    const before = acknowledged;
    isOver = true;
    // Long enough for a deposed leader to notice.
    await world.run("15s");
    const values = members.map(({ state }) => Number(text(state.tree.get("/n")?.data ?? null)));
    expect(new Set(values).size).toBe(1);
    expect(values[0]).toBeGreaterThanOrEqual(before);
  }),
);

test("a write that a follower forwarded is discarded if the leader has disconnected that follower", () =>
  onThree(10, async ({ ensemble, leader, followers: [apart] }) => {
    await using other = await at(leader);
    await other.create("/n", "old");
    const client = new RawConnection(addressOf(apart));
    await client.hello({ timeOut: 40_000 });
    ensemble.partition([apart.id]);
    client.request({ op: "setData", path: "/n", data: Buffer.from("new"), version: -1 });
    await eventually(() => !apart.isServing, { boundMs: 15_000 });
    await new Promise((resolve) => setTimeout(resolve, 2_000));
    ensemble.heal();
    await eventually(() => apart.isServing);
    expect(await valueOf(other)).toBe("old");
  }));

test("a resumed leader processes its queued messages first, and can still commit a forwarded write", () =>
  onThree(10, async ({ world, ensemble, leader, followers: [one, frozen] }) => {
    await using other = await at(one);
    await other.create("/n", "old");
    ensemble.pause(frozen.id);
    ensemble.pause(leader.id);
    const changed = other.set("/n", "new").catch(() => {});
    await eventually(() => !one.isServing, { boundMs: 15_000 });
    await changed;
    ensemble.resume(leader.id);
    await world.run(1);
    ensemble.resume(frozen.id);
    await using reader = await connect(ensemble.connectString);
    await reader.sync("/n");
    expect(await valueOf(reader)).toBe("new");
  }));

test("a session survives a leader change with its timeout reset", () =>
  onThree(20, async ({ world, ensemble, leader, followers: [follower] }) => {
    await using client = await connect(ensemble.connectString, { sessionTimeoutMs: 6_000 });
    const { id } = client.session;
    await client.create("/e", null, { mode: "ephemeral" });
    await world.run(Math.random() * 3_000);
    ensemble.kill(leader.id);
    await using other = await connect(addressOf(follower), { connectTimeoutMs: 10_000 });
    await world.run("10s");
    expect((await other.exists("/e"))?.ephemeralOwner).toBe(id);
    expect(client.session.id).toBe(id);
  }));

test("only the leader expires sessions, so a partitioned follower still shows their ephemeral znodes", () =>
  onThree(10, async ({ ensemble, leader, followers: [apart] }) => {
    const owner = new RawConnection(addressOf(leader));
    await owner.hello({ timeOut: 4_000 });
    await create(owner, "/e", CreateMode.ephemeral);
    await using seeing = await at(apart);
    await using other = await at(leader);
    await seeing.sync("/");
    owner.close();
    ensemble.partition([apart.id]);
    await eventually(async () => (await other.exists("/e")) === undefined, { boundMs: 8_000 });
    expect(await seeing.exists("/e")).toBeDefined();
  }));

test("members in a minority reject clients", () =>
  onThree(10, async ({ ensemble, leader, followers: [apart, other] }) => {
    ensemble.partition([apart.id]);
    await eventually(() => !apart.isServing, { boundMs: 15_000 });
    expect(await isServed(apart)).toBe(false);
    expect(await isServed(other)).toBe(true);
    expect(await ask(addressOf(apart), "ruok")).toBe("imok");
    expect(parseSrvr(await ask(addressOf(apart), "srvr"))).toBeUndefined();
    expect(parseSrvr(await ask(addressOf(leader), "srvr"))?.mode).toBe("leader");
    expect(parseSrvr(await ask(addressOf(other), "srvr"))?.mode).toBe("follower");
    ensemble.heal();
    await eventually(() => isServed(apart));
    ensemble.kill(leader.id);
    ensemble.kill(other.id);
    await eventually(async () => !(await isServed(apart)));
    ensemble.start(other.id);
    await eventually(() => isServed(apart));
  }));

test.each([
  ["leader", "is closed on a read"],
  ["follower", "serves reads and is closed on a write"],
] as const)("after a session moves, its old connection to a %s %s", (mode, _told) =>
  onThree(10, async ({ leader, followers: [one, two] }) => {
    const [from, to] = mode === "leader" ? [leader, one] : [one, two];
    const read = { op: "exists", path: "/", watch: false } as const;
    const old = new RawConnection(addressOf(from));
    const { sessionId = 0n, passwd = null } = (await old.hello())?.response ?? {};
    await create(old, "/n");
    const next = new RawConnection(addressOf(to));
    await next.hello({ sessionId, passwd });
    expect(next.sessionId).toBe(sessionId);
    if (mode === "leader") old.request(read);
    else {
      expect(await old.call(read)).toHaveProperty("stat");
      old.request({ op: "setData", path: "/n", data: null, version: -1 });
    }
    expect(describeFrame(await old.next())).toBe("closed");
    expect(await next.call({ ...read, path: "/n" })).toMatchObject({ stat: { version: 0 } });
  }),
);

test("closeSession on a session's old connection closes the session", () =>
  onThree(5, async ({ followers: [one, two] }) => {
    const old = new RawConnection(addressOf(one));
    const { sessionId = 0n, passwd = null } = (await old.hello())?.response ?? {};
    const next = new RawConnection(addressOf(two));
    await next.hello({ sessionId, passwd });
    old.request({ op: "closeSession" });
    expect(describeFrame(await old.next())).toBe("reply 1 0 bytes");
    expect(describeFrame(await next.next())).toBe("closed");
  }));

test("when two connections resume a session concurrently, the later one wins", () =>
  onThree(5, async ({ followers: [member] }) => {
    const first = new RawConnection(addressOf(member));
    const { sessionId = 0n, passwd = null } = (await first.hello())?.response ?? {};
    const second = new RawConnection(addressOf(member));
    const third = new RawConnection(addressOf(member));
    await Promise.all([second.hello({ sessionId, passwd }), third.hello({ sessionId, passwd })]);
    expect([describeFrame(await first.next()), describeFrame(await second.next())]).toEqual(["closed", "closed"]);
    expect(await third.call({ op: "exists", path: "/", watch: false })).toHaveProperty("stat");
  }));

test("ensemble() accepts one member and server options, and rejects invalid values", () =>
  simulate({ seed: 1 }, async (world) => {
    expect(() => world.ensemble({ members: 0 })).toThrow("members must be an integer >= 1, got 0");
    expect(() => world.ensemble({ tickTimeMs: -1 })).toThrow("tickTimeMs");
    const ensemble = world.ensemble({ members: 1, maxSessionTimeoutMs: 5_000 });
    await using client = await connect(ensemble.connectString, { sessionTimeoutMs: 30_000 });
    expect(client.session.negotiatedTimeoutMs).toBe(5_000);
    await client.create("/n", "alone");
    ensemble.restart(1);
    await client.whenConnected();
    await eventually(async () => expect(await valueOf(client)).toBe("alone"));
  }));

test("a world may have several ensembles, each with its own znodes", () =>
  simulate({ seed: 1 }, async (world) => {
    const [one, other] = [world.ensemble(), world.ensemble()];
    expect([one.connectString, other.connectString]).toEqual([
      "zk1:2181,zk2:2181,zk3:2181",
      "zk2-1:2181,zk2-2:2181,zk2-3:2181",
    ]);
    await using here = await connect(one.connectString);
    await using there = await connect(other.connectString);
    await here.create("/n");
    await there.sync("/");
    expect(await there.exists("/n")).toBeUndefined();
  }));
