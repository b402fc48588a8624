import { connect } from "@quorate/core";
import { type Shard, Shards, type ShardsOptions, type ShardsRunOptions } from "@quorate/shards";
import { type SimulatedEnsemble, type SimulatedProcess, simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, it } from "vitest";
import { testLogger } from "../../support/logger.ts";
import { quick } from "../support/connected.ts";

const path = "/shards";
const sessionTimeoutMs = 4_000;

interface Member {
  readonly process: SimulatedProcess;
  /** Aborts the signal of `run()`. */
  readonly stop: () => void;
  readonly close: () => void;
  /** How `run()` has ended. */
  outcome?: unknown;
}

interface StartOptions extends Partial<ShardsOptions> {
  readonly callback?: (shard: Shard) => unknown;
  readonly run?: ShardsRunOptions;
  readonly clockOffsetMs?: number;
}

class Group {
  readonly world: World;
  readonly zookeeper: SimulatedEnsemble;
  /** The warnings and errors of all members about the shards. */
  readonly logs: { readonly message: string; readonly error: unknown }[] = [];
  #started = 0;

  constructor(world: World) {
    this.world = world;
    this.zookeeper = world.ensemble({ ...quick, members: 1 });
  }

  /** Starts a member, and lets one second pass. */
  async start(
    id: string,
    { callback = () => {}, run, clockOffsetMs = 0, ...options }: StartOptions = {},
  ): Promise<Member> {
    const [stopping, closing] = [new AbortController(), new AbortController()];
    const log = (message: string, details?: { error?: unknown }): void => {
      if (message.includes(path)) this.logs.push({ message, error: details?.error });
    };
    const logger = testLogger({ warn: log, error: log });
    const process = this.world.process(`${id} (${this.#started++})`, async () => {
      await using client = await connect(this.zookeeper.connectString, { sessionTimeoutMs, logger });
      closing.signal.addEventListener("abort", () => void client.close());
      member.outcome = await new Shards(client, path, { count: 12, id, ...options })
        .run(callback, { ...run, signal: stopping.signal })
        .then(
          () => "resolved",
          (error: unknown) => error,
        );
    });
    process.setClockOffset(clockOffsetMs);
    const member: Member = { process, stop: () => stopping.abort(), close: () => closing.abort() };
    await this.world.run("1s");
    return member;
  }

  /** The owners' znodes on the server, by shard. */
  get #holders(): Map<number, { readonly id: string; readonly token: bigint }> {
    const holders = new Map<number, { id: string; token: bigint }>();
    for (const [at, znode] of this.zookeeper.members[0]?.state.tree.nodes ?? []) {
      const shard = /^\/shards\/(\d+)\//.exec(at)?.[1];
      if (shard === undefined || holders.has(Number(shard))) continue;
      holders.set(Number(shard), { id: Buffer.from(znode.data ?? []).toString(), token: znode.stat().czxid });
    }
    return holders;
  }

  /** The shards of each member. */
  get owners(): Record<string, number[]> {
    const owners: Record<string, number[]> = {};
    for (const [shard, { id }] of [...this.#holders].sort(([a], [b]) => a - b))
      owners[id] = [...(owners[id] ?? []), shard];
    return owners;
  }

  get sizes(): Record<string, number> {
    return Object.fromEntries(Object.entries(this.owners).map(([id, { length }]) => [id, length]));
  }

  /** The fencing tokens of all shards that a member other than `id` holds. */
  tokensExcept(id?: string): Map<number, bigint> {
    return new Map(
      [...this.#holders].filter(([, owner]) => owner.id !== id).map(([shard, { token }]) => [shard, token]),
    );
  }

  get plan(): unknown {
    const znode = this.zookeeper.members[0]?.state.tree.nodes.get(`${path}/members`);
    return JSON.parse(Buffer.from(znode?.data ?? []).toString());
  }
}

function scenario(title: string, play: (group: Group, world: World) => Promise<void>): void {
  it(title, () =>
    simulate({ runs: 2 }, async (world) => {
      const group = new Group(world);
      // The server starts.
      await world.run("1s");
      await play(group, world);
    }),
  );
}

describe('Shards with onError: "restart"', () => {
  const failure = new Error("no disk");
  const fail = (): never => {
    throw failure;
  };
  const slowRestarts = { onError: "restart", backoff: { initialMs: 600_000 }, callback: fail } as const;

  for (const place of ["the constructor", "run()"]) {
    scenario(
      `restarts only the failed shard, with exponential backoff and jitter, if set in ${place}`,
      async (group, world) => {
        const calls: { shard: Shard; at: number }[] = [];
        const callback = (shard: Shard): void => {
          calls.push({ shard, at: world.now });
          if (shard.id === 1) fail();
        };
        const options = { onError: "restart", backoff: { initialMs: 1_000, maxMs: 8_000 } } as const;
        const member = await group.start("a", {
          count: 3,
          callback,
          ...(place === "run()" ? { run: options } : options),
        });
        const tokens = group.tokensExcept();
        await world.run("40s");
        const failed = calls.filter(({ shard }) => shard.id === 1);
        const ratios = [1_000, 2_000, 4_000, 8_000, 8_000, 8_000].map(
          (fullMs, index) => ((failed[index + 1]?.at as number) - (failed[index]?.at as number)) / fullMs,
        );
        expect(Math.min(...ratios)).toBeGreaterThan(0.49);
        expect(Math.min(...ratios)).toBeLessThan(0.98);
        expect(Math.max(...ratios)).toBeLessThan(1.02);
        for (const { shard } of failed) expect(shard.signal.reason).toMatchObject({ code: "ABORTED", cause: failure });
        expect(calls.filter(({ shard }) => shard.id !== 1).map(({ shard }) => shard.signal.aborted)).toEqual([
          false,
          false,
        ]);
        expect(group.logs).toEqual(
          failed.map(() => ({
            message: expect.stringMatching(/shard 1 of \/shards failed; restarting it in \d+ ms/),
            error: failure,
          })),
        );
        expect(tokens.size).toBe(3);
        expect(group.tokensExcept()).toEqual(tokens);
        expect(member.outcome).toBeUndefined();
      },
    );
  }

  scenario("resets the backoff after the callback has run for maxMs", async (group, world) => {
    const starts: number[] = [];
    const callback = async ({ signal }: Shard): Promise<void> => {
      expect(signal.aborted).toBe(false);
      if (starts.push(world.now) === 5) await new Promise((resolve) => setTimeout(resolve, 9_000));
      fail();
    };
    await group.start("a", { count: 1, onError: "restart", backoff: { initialMs: 1_000, maxMs: 8_000 }, callback });
    await world.run("30s");
    expect((starts[5] as number) - (starts[4] as number)).toBeLessThan(9_000 + 1_100);
  });

  scenario("restarts no callback under a lease that was lost while the process was paused", async (group, world) => {
    const validForMs: number[] = [];
    const callback = (shard: Shard): void => {
      validForMs.push(shard.validUntil - performance.now());
      fail();
    };
    const { process } = await group.start("a", { count: 1, onError: "restart", backoff: { maxMs: 100 }, callback });
    process.pause();
    await world.run("10s");
    const before = validForMs.length;
    process.resume();
    await world.run("5s");
    expect(validForMs.length).toBeGreaterThan(before);
    expect(Math.min(...validForMs)).toBeGreaterThan(0);
  });

  scenario("hands over a shard in backoff as soon as a member joins", async (group) => {
    await group.start("a", slowRestarts);
    await group.start("b");
    expect(group.sizes).toEqual({ a: 6, b: 6 });
  });

  for (const [ending, outcome] of [
    ["stop", "resolved"],
    ["close", expect.objectContaining({ code: "CLOSED" })],
  ] as const) {
    scenario(`ends run() during a backoff on ${ending === "stop" ? "abort" : "close"}`, async (group, world) => {
      const member = await group.start("a", slowRestarts);
      member[ending]();
      await world.run("1s");
      expect(member.outcome).toEqual(outcome);
      expect(group.sizes).toEqual({});
      expect(group.logs.filter(({ error }) => error === failure)).toHaveLength(12);
    });
  }

  scenario("does not restart a callback that throws after its signal has aborted", async (group, world) => {
    let calls = 0;
    const callback = ({ signal }: Shard) => {
      calls++;
      return new Promise((_, reject) => signal.addEventListener("abort", () => reject(failure)));
    };
    const member = await group.start("a", { count: 1, onError: "restart", callback });
    member.stop();
    await world.run("5s");
    expect([calls, member.outcome]).toEqual([1, "resolved"]);
    expect(group.logs).toMatchObject([{ message: expect.stringContaining("failed after it was asked to stop") }]);
  });

  scenario('rejects if run() overrides the option with "stop"', async (group) => {
    const member = await group.start("a", { ...slowRestarts, run: { onError: "stop" } });
    expect(member.outcome).toBe(failure);
  });
});

describe("Shards with rebalanceDelayMs", () => {
  const delayed = { rebalanceDelayMs: 10_000 };
  const startThree = async (group: Group, options: StartOptions = delayed): Promise<[Member, Member, Member]> => [
    await group.start("a", options),
    await group.start("b", options),
    await group.start("c", options),
  ];
  const departures: Record<string, (member: Member, world: World) => Promise<void> | void> = {
    "a graceful stop": (member) => member.stop(),
    "a crash": (member, world) => {
      member.process.kill();
      return world.run(sessionTimeoutMs);
    },
  };

  for (const [departure, leave] of Object.entries(departures)) {
    scenario(
      `moves no shard during a rolling restart of all members, each after ${departure}`,
      async (group, world) => {
        const members: [string, Member, number][] = [];
        for (const [id, weight] of Object.entries({ a: 5, b: 3, c: 2, d: 1 })) {
          members.push([id, await group.start(id, { ...delayed, weight }), weight]);
        }
        const { owners } = group;
        for (const [id, member, weight] of members) {
          const others = group.tokensExcept(id);
          await leave(member, world);
          await world.run("6s");
          expect(group.tokensExcept()).toEqual(others);
          await group.start(id, { ...delayed, weight });
          expect(group.owners).toEqual(owners);
          expect(group.tokensExcept(id)).toEqual(others);
        }
      },
    );

    scenario(
      `rebalances when the delay after ${departure} has passed, and then forgets the member`,
      async (group, world) => {
        const [a] = await startThree(group, { run: delayed });
        await leave(a, world);
        await world.run("8s");
        expect(group.sizes).toEqual({ b: 4, c: 4 });
        await world.run("3500ms");
        expect(group.sizes).toEqual({ b: 6, c: 6 });
        await world.run("11s");
        expect(JSON.stringify(group.plan)).not.toContain('"a"');
      },
    );
  }

  scenario("returns the shards to a member that restarts before its old session has expired", async (group, world) => {
    const [a, b] = await startThree(group);
    const { owners } = group;
    a.process.kill();
    b.process.kill();
    await group.start("b", delayed);
    await group.start("a", delayed);
    await world.run("5s");
    expect(group.owners).toEqual(owners);
  });

  scenario("keeps the reserved shards while other members join and leave", async (group, world) => {
    const [a, b] = [await group.start("a", delayed), await group.start("b")];
    await group.start("c");
    const reserved = group.owners["a"];
    a.stop();
    await group.start("d");
    expect(group.sizes).toEqual({ b: 3, c: 3, d: 2 });
    // This member has no delay.
    b.stop();
    await world.run("1s");
    expect(group.sizes).toEqual({ c: 4, d: 4 });
    await group.start("a");
    expect(group.owners["a"]).toEqual(reserved);
  });

  scenario("applies each member's own delay", async (group, world) => {
    await group.start("a");
    const members = [await group.start("b", { rebalanceDelayMs: 3_000 }), await group.start("c", delayed)];
    for (const member of members) member.stop();
    for (const [waitMs, size] of [
      [2_000, 4],
      [2_000, 8],
      [7_000, 12],
    ] as const) {
      await world.run(waitMs);
      expect(group.sizes).toEqual({ a: size });
    }
  });

  scenario(
    "ends the delay on time although the planner changes and the members' clocks are wrong",
    async (group, world) => {
      let planner = await group.start("planner");
      const a = await group.start("a", delayed);
      a.stop();
      await world.run("1s");
      for (let second = 2; second <= 11; second++) {
        planner.stop();
        planner = await group.start("planner", { clockOffsetMs: (second % 2 === 0 ? 1 : -1) * 3_600_000 });
        if (second !== 10) expect(group.sizes).toEqual({ planner: second < 10 ? 6 : 12 });
      }
    },
  );

  for (const hasFailover of [false, true]) {
    scenario(
      `ends the delay after the server's clock is set back, ${hasFailover ? "with" : "without"} a new planner`,
      async (group, world) => {
        const planner = await group.start("planner");
        (await group.start("a", delayed)).stop();
        await world.run("1s");
        group.zookeeper.setClockOffset(1, -3_600_000);
        if (hasFailover) {
          planner.stop();
          await group.start("planner");
        }
        await world.run("10s");
        expect(group.sizes).toEqual({ planner: 12 });
      },
    );
  }

  for (const [departure, leave] of Object.entries(departures)) {
    scenario(
      `does not renew the delay of a member that ends each short run with ${departure}`,
      async (group, world) => {
        await group.start("a");
        const sizes: (number | undefined)[] = [];
        for (let start = 0; start < 6; start++) {
          await leave(await group.start("looping", { rebalanceDelayMs: 4_000 }), world);
          await world.run("2500ms");
          sizes.push(group.sizes["a"]);
        }
        expect([sizes[0], ...sizes.slice(2)]).toEqual([6, 12, 12, 12, 12]);
      },
    );
  }

  scenario("renews the delay of a member that has run for a whole delay", async (group, world) => {
    await group.start("a");
    for (let start = 0; start < 3; start++) {
      const member = await group.start("b", delayed);
      await world.run("10s");
      member.stop();
      await world.run("8s");
      expect(group.sizes).toEqual({ a: 6 });
    }
  });

  scenario("reserves nothing for a member that returns with another count", async (group) => {
    const [a] = await startThree(group);
    a.stop();
    await group.start("a", { ...delayed, count: 24 });
    expect(group.sizes).toEqual({ b: 6, c: 6 });
  });
});
