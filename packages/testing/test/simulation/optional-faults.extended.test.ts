import { connect } from "@quorate/core";
import { describe, expect, it } from "vitest";
import type { SimulatedWorld } from "../../src/simulation/world.ts";
import { type Commit, type FaultKind, simulate, type World } from "../../src/simulation.ts";

const once = (body: (world: World) => unknown): Promise<void> => simulate({ seed: 1 }, body);
const eventLogOf = (world: World): string => String((world as SimulatedWorld).eventLog);
const patient = { connectTimeoutMs: 120_000, operationTimeoutMs: 120_000 };
const dayMs = 86_400_000;

it("delete() removes a subtree in one commit, and waits for a leader", () =>
  once(async (world) => {
    const ensemble = world.ensemble({ members: 1 });
    const client = await connect(ensemble.connectString, patient);
    await client.create("/a/b/c", null, { parents: true, mode: "ephemeral" });
    const commits: Pick<Commit, "kind">[] = [];
    ensemble.onCommit(({ kind }) => commits.push({ kind }));
    ensemble.kill(1);
    ensemble.delete("/a/b");
    await world.run("1s");
    ensemble.start(1);
    await world.run("1s");
    expect(await client.children("/a")).toEqual([]);
    expect(commits).toEqual([{ kind: "delete" }]);
    expect(() => ensemble.delete("/zookeeper")).toThrow("outside of /zookeeper");
  }));

describe("restore()", () => {
  it("restores the backup's znodes, and a session from the backup resumes", () =>
    once(async (world) => {
      const ensemble = world.ensemble();
      const client = await connect(ensemble.connectString, patient);
      const { session } = client;
      await client.create("/old");
      await client.create("/ephemeral", null, { mode: "ephemeral" });
      const snapshot = ensemble.snapshot();
      await client.delete("/old");
      await client.create("/new");
      ensemble.restore(snapshot);
      await world.run("3s");
      expect((await client.children("/")).toSorted()).toEqual(["ephemeral", "old", "zookeeper"]);
      expect(client.session?.id).toBe(session?.id);
    }));

  it("makes zxids go back if there were elections after the backup", () =>
    once(async (world) => {
      const ensemble = world.ensemble({ members: 1 });
      const write = async (): Promise<bigint> => {
        await using client = await connect(ensemble.connectString, patient);
        return (await client.set("/", "")).mzxid;
      };
      await write();
      const snapshot = ensemble.snapshot();
      ensemble.restart(1);
      await write();
      const before = await write();
      ensemble.restore(snapshot);
      expect(await write()).toBeLessThan(before);
    }));

  it("throws for the snapshot of another ensemble", () =>
    once((world) => {
      expect(() => world.ensemble().restore(world.ensemble().snapshot())).toThrow("same ensemble");
    }));
});

it("a process's setClockOffset() shifts only Date, and survives a restart", () =>
  once(async (world) => {
    const ahead: number[] = [];
    const origin = Date.now() - performance.now();
    const process = world.process("a", () => ahead.push(Math.round(Date.now() - performance.now() - origin)));
    await world.run("1s");
    process.setClockOffset(dayMs);
    process.restart();
    await world.run("1s");
    expect(ahead).toEqual([0, dayMs]);
  }));

it("setClockOffset() on the leader shifts mtime", () =>
  once(async (world) => {
    const ensemble = world.ensemble({ members: 1 });
    const client = await connect(ensemble.connectString);
    ensemble.setClockOffset(1, -dayMs);
    const { mtime } = await client.set("/", "");
    expect(Number(mtime) - Date.now()).toBeCloseTo(-dayMs, -2);
  }));

it("startCrashLoop() restarts a process after each uptime until stopCrashLoop()", () =>
  once(async (world) => {
    const starts: number[] = [];
    const process = world.process("a", () => starts.push(world.now));
    world.at("1s", () => process.startCrashLoop("2s"));
    world.at("6s", () => process.stopCrashLoop());
    await world.run("20s");
    expect(starts).toEqual([0, 1_000, 3_000, 5_000]);
  }));

it("quiet() blocks waitWhileQuiet() until the servers have deleted their empty containers", () =>
  once(async (world) => {
    const client = await connect(world.ensemble().connectString);
    await client.create("/a", null, { mode: "container" });
    await client.create("/a/b");
    await client.delete("/a/b");
    const startedAt = world.now;
    world.quiet("2s");
    await world.waitWhileQuiet();
    expect(world.now - startedAt).toBeGreaterThanOrEqual(2_000);
    expect(await client.exists("/a")).toBeUndefined();
  }));

describe("faults()", () => {
  it.for<[FaultKind, RegExp]>([
    ["quiet-periods", /a quiet period begins/],
    ["eager-reaping", /eager reaping of containers is on/],
    ["deletes", /an operator deletes \/target/],
    ["restores", /an operator restores/],
    ["clock-steps", /struck has a wall clock that is off/],
    ["server-clock-steps", /zk\d has a wall clock that is off/],
    ["crash-loops", /struck restarts/],
  ])("draws %s within the given paths and processes, and ends them at `until`", ([kind, event]) =>
    once(async (world) => {
      const ensemble = world.ensemble();
      const client = await connect(ensemble.connectString, patient);
      for (const path of ["/target", "/spared"]) await client.create(path);
      const struck = world.process("struck", () => {});
      world.process("spared", () => {});
      world.faults({ kinds: [kind], paths: ["/target"], processes: [struck], every: "2s", until: "8s" });
      await world.run("12s");
      const events = eventLogOf(world);
      expect(events).toMatch(event);
      expect(events).not.toMatch(/spared (has|is|restarts)|deletes \/spared/);
      await world.waitWhileQuiet();
      expect([ensemble.leader !== undefined, struck.host.clockOffsetMs]).toEqual([true, 0]);
    }),
  );

  it("throws for an unknown kind", () =>
    once((world) => {
      expect(() => world.faults({ kinds: ["floods" as FaultKind] })).toThrow("got [floods]");
    }));
});

it("faults() loses no response after until", () =>
  simulate({ runs: 10 }, async (world) => {
    const { members } = world.ensemble();
    world.faults({ until: "1m" });
    await world.run("2m");
    for (const { name } of members) await (await connect(`${name}:2181`)).create(`/${name}`);
  }));

it("the timeline shows a lost response, even if many events have followed the fault's injection", async () => {
  const running = once(async (world) => {
    const ensemble = world.ensemble();
    ensemble.member(1).loseReply();
    const other = await connect("zk2:2181");
    for (let i = 0; i < 70; i++) await other.create(`/${i}`);
    await (await connect("zk1:2181")).create("/lost");
  });
  await expect(running).rejects.toMatchObject({ timeline: expect.stringContaining("zk1 loses its response") });
});

it("faults() draws other faults in each call with the same kinds", () =>
  once(async (world) => {
    world.ensemble();
    await world.run("2s");
    const starts = (["1m", "1m"] as const).map((until, index) => {
      const times: number[] = [];
      const process = world.process(`service${index}`, () => times.push(world.now));
      world.faults({ kinds: ["crash-loops"], processes: [process], until });
      return times;
    });
    await world.run("1m");
    expect(starts[1]).not.toEqual(starts[0]);
    expect(starts.map(({ length }) => length > 1)).toEqual([true, true]);
  }));
