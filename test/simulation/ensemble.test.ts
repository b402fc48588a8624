import { type Client, type ConnectOptions, connect } from "@quorate/core";
import { CreateMode } from "@quorate/protocol";
import { simulate, type World } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { parseSrvr } from "../../packages/testing/src/ensemble/ensemble-member.ts";
import type { SimulatedEnsemble } from "../../packages/testing/src/simulation/ensemble/ensemble.ts";
import type { Member } from "../../packages/testing/src/simulation/ensemble/member.ts";
import type { SimulatedWorld } from "../../packages/testing/src/simulation/world.ts";
import { RawConnection, told } from "../conformance/support/raw-connection.ts";
import { create } from "../conformance/support/wire-case.ts";
import { text } from "../support/bytes.ts";
import { eventually } from "../support/eventually.ts";
import { failureOf } from "../support/failures.ts";
import { ask } from "../support/wire.ts";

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

/** A client of this member alone. */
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

test("a follower that is cut off from the others tells what it knew, and who syncs waits until it knows more", () =>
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

test("sync brings what the leader knew when it was asked, and nothing later", () =>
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

test("a leader without the others answers reads and sync as if it still led, and agrees to no change", () =>
  onThree(10, async ({ ensemble, leader }) => {
    await using client = await at(leader);
    await client.create("/n", "old");
    ensemble.partition([leader.id]);
    await client.sync("/n");
    expect(await valueOf(client)).toBe("old");
    expect(await failureOf(client.set("/n", "new"))).toMatchObject({ code: "CONNECTION_LOSS", outcome: "unknown" });
    // After five ticks without a word from them it gives up.
    await eventually(() => !leader.isServing, { boundMs: 15_000 });
  }));

test("what was acknowledged outlives the leader; what was under way may or may not be there", async () => {
  const outcomes = new Set<string>();
  await onThree(60, async ({ world, ensemble, leader, followers: [follower] }) => {
    const writer = await at(follower);
    await writer.create("/n", "acknowledged");
    const changed = writer.set("/n", "under way").then(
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
    if (outcome === "acknowledged") expect(value).toBe("under way");
    outcomes.add(`${outcome}: ${value}`);
  });
  expect([...outcomes].sort()).toEqual(["acknowledged: under way", "unknown: acknowledged", "unknown: under way"]);
});

test("what a majority agrees on stays, whatever earlier leaders have told nobody", () =>
  onThree(20, async ({ world, ensemble, leader: first, followers: [witness, second] }) => {
    const opened = new RawConnection(addressOf(second));
    const { sessionId = 0n, passwd = null } = (await opened.hello({ timeOut: 30_000 }))?.response ?? {};
    await create(opened, "/n");
    /** Asked without a session of its own, which would be a change too. */
    const agreed = async (): Promise<string> => {
      await eventually(() => witness.isServing);
      const client = new RawConnection(addressOf(witness));
      await client.hello({ sessionId, passwd });
      return text((await client.call({ op: "getData", path: "/n", watch: false })).data);
    };
    /** Alone with a change, the member dies. */
    const dieWith = async (member: Member, change: string): Promise<void> => {
      const client = new RawConnection(addressOf(member));
      await client.hello({ sessionId, passwd });
      ensemble.partition([member.id]);
      client.ask({ op: "setData", path: "/n", data: Buffer.from(change), version: -1 });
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

test.each([3, 5])("of %i members any may fail: nothing acknowledged is lost, and in the end they all agree", (size) =>
  simulate({ runs: 30 }, async (world) => {
    const ensemble = world.ensemble({ members: size });
    const { members } = ensemble;
    const random = (count: number): number => Math.floor(Math.random() * count);
    let acknowledged = 0;
    let isOver = false;
    world.process("writer", async () => {
      await using client = await connect(ensemble.connectString, { connectTimeoutMs: 3_600_000, retry: false });
      await client.create("/n", "0").catch(() => {});
      for (let value = 1; !isOver; value++) {
        // Changed anew until it is certain: the znode never holds less than what was acknowledged.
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
    // Longer than a leader that was left takes to find out.
    await world.run("15s");
    const values = members.map(({ state }) => Number(text(state.tree.get("/n")?.data ?? null)));
    expect(new Set(values).size).toBe(1);
    expect(values[0]).toBeGreaterThanOrEqual(before);
  }),
);

test("what a member has asked of a leader that gave it up meanwhile is not done", () =>
  onThree(10, async ({ ensemble, leader, followers: [apart] }) => {
    await using other = await at(leader);
    await other.create("/n", "old");
    const client = new RawConnection(addressOf(apart));
    await client.hello({ timeOut: 40_000 });
    ensemble.partition([apart.id]);
    client.ask({ op: "setData", path: "/n", data: Buffer.from("new"), version: -1 });
    await eventually(() => !apart.isServing, { boundMs: 15_000 });
    await new Promise((resolve) => setTimeout(resolve, 2_000));
    ensemble.heal();
    await eventually(() => apart.isServing);
    expect(await valueOf(other)).toBe("old");
  }));

test("a leader that was frozen hears first what came meanwhile: it may still lead, and do what it was asked", () =>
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

test("a session outlives the leader, with all its time before it", () =>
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

test("the leader alone ends sessions: who cannot hear it goes on seeing their znodes", () =>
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

test("a minority serves nobody", () =>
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
  ["leader", "it is turned away when it reads"],
  ["follower", "it may read, and is turned away when it writes"],
] as const)("an old connection of a session that has moved, at a %s: %s", (mode, _told) =>
  onThree(10, async ({ leader, followers: [one, two] }) => {
    const [from, to] = mode === "leader" ? [leader, one] : [one, two];
    const read = { op: "exists", path: "/", watch: false } as const;
    const old = new RawConnection(addressOf(from));
    const { sessionId = 0n, passwd = null } = (await old.hello())?.response ?? {};
    await create(old, "/n");
    const next = new RawConnection(addressOf(to));
    await next.hello({ sessionId, passwd });
    expect(next.sessionId).toBe(sessionId);
    if (mode === "leader") old.ask(read);
    else {
      expect(await old.call(read)).toHaveProperty("stat");
      old.ask({ op: "setData", path: "/n", data: null, version: -1 });
    }
    expect(told(await old.next())).toBe("closed");
    expect(await next.call({ ...read, path: "/n" })).toMatchObject({ stat: { version: 0 } });
  }),
);

test("a session that its client closes over an old connection is closed", () =>
  onThree(5, async ({ followers: [one, two] }) => {
    const old = new RawConnection(addressOf(one));
    const { sessionId = 0n, passwd = null } = (await old.hello())?.response ?? {};
    const next = new RawConnection(addressOf(two));
    await next.hello({ sessionId, passwd });
    old.ask({ op: "closeSession" });
    expect(told(await old.next())).toBe("reply 1 0 bytes");
    expect(told(await next.next())).toBe("closed");
  }));

test("of two connections that ask for one session at once, the later one has it", () =>
  onThree(5, async ({ followers: [member] }) => {
    const first = new RawConnection(addressOf(member));
    const { sessionId = 0n, passwd = null } = (await first.hello())?.response ?? {};
    const second = new RawConnection(addressOf(member));
    const third = new RawConnection(addressOf(member));
    await Promise.all([second.hello({ sessionId, passwd }), third.hello({ sessionId, passwd })]);
    expect([told(await first.next()), told(await second.next())]).toEqual(["closed", "closed"]);
    expect(await third.call({ op: "exists", path: "/", watch: false })).toHaveProperty("stat");
  }));

test("an ensemble may have any number of members but none, and any setting that a server has", () =>
  simulate({ seed: 1 }, async (world) => {
    expect(() => world.ensemble({ members: 0 })).toThrow("members: 0 is no count");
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
