import { type Client, connect } from "@quorate/core";
import { describe, expect, it } from "vitest";
import { type SimulatedEnsemble, simulate, type World } from "../../src/simulation.ts";

const once = (body: (world: World) => unknown): Promise<void> => simulate({ seed: 1 }, body);
const has = (ensemble: SimulatedEnsemble, path: string): boolean => ensemble.leader?.state.tree.get(path) !== undefined;

/** Connects a client to one follower, and creates the ephemeral znode `/e`. */
async function atFollower(world: World, ensemble: SimulatedEnsemble, options: Parameters<typeof connect>[1] = {}) {
  await world.run("1s");
  const member = ensemble.members.find((one) => one !== ensemble.leader) ?? expect.fail("no follower");
  const client: Client = await connect(`${member.name}:2181`, { retry: false, ...options });
  await client.create("/e", null, { mode: "ephemeral" });
  return { member, client };
}

it("throttle() rejects the requests at one member, also after its restart, and the session survives", () =>
  once(async (world) => {
    const ensemble = world.ensemble();
    const { member, client } = await atFollower(world, ensemble);
    ensemble.throttle(member.id, 1);
    ensemble.restart(member.id);
    await world.run("2m");
    await expect(client.create("/a")).rejects.toMatchObject({ code: "THROTTLED_OP" });
    expect([has(ensemble, "/a"), has(ensemble, "/e")]).toEqual([false, true]);
    await (await connect(`${ensemble.leader?.name}:2181`)).create("/b");
    ensemble.throttle(member.id, 0);
    await client.create("/a");
  }));

it.for([
  ["3.10.0", true],
  ["3.9.6", false],
] as const)("%s deletes a container without any child five minutes after its last write (%s)", ([version, deletes]) =>
  once(async (world) => {
    const ensemble = world.ensemble({ version });
    const client = await connect(ensemble.connectString);
    await client.create("/unused", "", { mode: "container" });
    await client.create("/written", "", { mode: "container" });
    await world.run("290s");
    await client.set("/written", "data");
    ensemble.reapContainers();
    await world.run("1s");
    expect(has(ensemble, "/unused")).toBe(true);
    await world.run("80s");
    expect([has(ensemble, "/unused"), has(ensemble, "/written")]).toEqual([!deletes, true]);
  }),
);

it.for([
  ["3.9.6", true],
  ["3.6.4", false],
] as const)("faults() with throttling on %s rejects requests (%s), until `until`", ([version, throttles]) =>
  once(async (world) => {
    const client = await connect(world.ensemble({ version }).connectString, { retry: false });
    world.faults({ kinds: ["throttling"], every: "2s", until: "20s" });
    const codes = new Set<string>();
    for (; world.now < 20_000; await world.run("100ms")) await client.set("/", "").catch(({ code }) => codes.add(code));
    expect([...codes]).toEqual(throttles ? ["THROTTLED_OP"] : []);
    await Promise.all(Array.from({ length: 50 }, () => client.set("/", "")));
  }),
);

describe("a partitioned member with readOnlyMode", () => {
  it.for([
    ["3.4.13", true],
    ["3.9.6", false],
  ] as const)("of %s resumes a session that the quorum has expired: %s", ([version, resumes]) =>
    once(async (world) => {
      const ensemble = world.ensemble({ version, readOnlyMode: true, tickTimeMs: 500 });
      const { member, client } = await atFollower(world, ensemble, { readOnly: true, sessionTimeoutMs: 10_000 });
      const { id } = client.session;
      ensemble.partition([member.id]);
      let isResumed = false;
      await world.run("4s");
      for (; has(ensemble, "/e"); await world.run("50ms")) {
        isResumed ||= member.state.sessions.all.get(id)?.connection !== undefined;
      }
      expect(isResumed).toBe(resumes);
    }),
  );

  it("serves old data in local sessions, and ends them when it has a leader again", () =>
    once(async (world) => {
      const ensemble = world.ensemble({ readOnlyMode: true });
      const { member } = await atFollower(world, ensemble);
      ensemble.partition([member.id]);
      await world.run("1m");
      const reader = await connect(`${member.name}:2181`, { readOnly: true });
      const { id } = reader.session;
      expect([reader.readOnly, has(ensemble, "/e"), await reader.exists("/e")]).toEqual([
        true,
        false,
        expect.anything(),
      ]);
      await expect(reader.create("/a")).rejects.toMatchObject({ code: "NOT_READ_ONLY" });
      ensemble.heal();
      await world.run("1m");
      expect([reader.readOnly, member.state.sessions.all.has(id)]).toEqual([false, false]);
      await reader.create("/a");
    }));
});

describe("an ensemble with the option keeper", () => {
  it.for([
    ["stop", false],
    ["kill", true],
  ] as const)("after %s() of a member, keeps its clients' sessions: %s", ([method, keeps]) =>
    once(async (world) => {
      const ensemble = world.ensemble({ keeper: true });
      const { member } = await atFollower(world, ensemble);
      ensemble[method](member.id);
      await world.run("100ms");
      expect(has(ensemble, "/e")).toBe(keeps);
    }),
  );

  it("responds with OPERATION_TIMEOUT to a write that the next leader commits", () =>
    once(async (world) => {
      const ensemble = world.ensemble({ keeper: true });
      const { client } = await atFollower(world, ensemble);
      const leader = ensemble.leader ?? expect.fail("no leader");
      const { length } = leader.log;
      const created = client.create("/a").catch((error: unknown) => error);
      while (leader.log.length === length) await world.run(0.05);
      ensemble.kill(leader.id);
      expect(await created).toMatchObject({ outcome: "unknown", cause: { code: "OPERATION_TIMEOUT" } });
      await world.run("2s");
      expect(has(ensemble, "/a")).toBe(true);
    }));

  it("cannot have readOnlyMode", () =>
    once((world) => {
      expect(() => world.ensemble({ keeper: true, readOnlyMode: true })).toThrow('cannot be used with "keeper"');
    }));
});

it.each<[string, (ensemble: SimulatedEnsemble) => void]>([
  ["the isolated member restarts", (ensemble) => ensemble.restart(1)],
  ["the other members restart", (ensemble) => [2, 3].map((id) => ensemble.restart(id))],
  ["a backup is restored", (ensemble) => ensemble.restore(ensemble.snapshot())],
])("partition() lasts until heal() if %s", (_, restart) =>
  once(async (world) => {
    const ensemble = world.ensemble();
    await world.run("2s");
    ensemble.partition([1]);
    restart(ensemble);
    await world.run("30s");
    expect(ensemble.members.map(({ isServing }) => isServing)).toEqual([false, true, true]);
    ensemble.heal();
    restart(ensemble);
    await world.run("30s");
    expect(ensemble.members.map(({ isServing }) => isServing)).toEqual([true, true, true]);
  }),
);
