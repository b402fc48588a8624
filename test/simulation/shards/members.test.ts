import { type Client, connect } from "@quorate/core";
import { Shards, type ShardsOptions } from "@quorate/shards";
import { type SimulatedEnsemble, type SimulatedProcess, simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, it } from "vitest";
import { testLogger } from "../../support/logger.ts";

const path = "/shards";

interface Member {
  readonly process: SimulatedProcess;
  /** The shards whose callbacks run. */
  readonly running: Set<number>;
}

/** All simulated processes share a host name and a pid. */
class Members {
  readonly world: World;
  readonly zookeeper: SimulatedEnsemble;
  readonly #members: Member[] = [];

  constructor(world: World) {
    this.world = world;
    this.zookeeper = world.ensemble({ members: 1 });
  }

  connect(): Promise<Client> {
    return connect(this.zookeeper.connectString, { sessionTimeoutMs: 10_000 });
  }

  /** @param options called at each start */
  async start(options: () => ShardsOptions, drainMs = 0): Promise<Member> {
    const running = new Set<number>();
    const process = this.world.process(`member ${this.#members.length}`, async () => {
      running.clear();
      await new Shards(await this.connect(), path, options()).run(async ({ id, signal }) => {
        running.add(id);
        await new Promise((resolve) => signal.addEventListener("abort", resolve));
        await new Promise((resolve) => setTimeout(resolve, drainMs));
        running.delete(id);
      });
    });
    this.#members.push({ process, running });
    await this.world.run("1s");
    return { process, running };
  }

  get sizes(): number[] {
    return this.#members.map(({ running }) => running.size);
  }
}

function scenario(title: string, play: (members: Members, world: World) => Promise<void>): void {
  it(title, () => simulate({ runs: 2 }, (world) => play(new Members(world), world)));
}

const defaultId = new Shards({ driverName: "any" } as unknown as Client, path, { count: 1 }).id;
let lastPid = 0;

describe.each<[string, (name: string) => string | undefined]>([
  ["explicit ids", (name) => name],
  ["equal default ids", () => undefined],
  ["default ids that change with the pid", () => defaultId.replace(/\d+$/, String(++lastPid))],
])("Shards with %s", (_, idOf) => {
  scenario("healthy members keep their shards during a crash loop", async (members, world) => {
    const start = (name: string) => members.start(() => ({ count: 12, id: idOf(name) }));
    const [, , looping] = [await start("a"), await start("b"), await start("c")];
    expect(members.sizes).toEqual([4, 4, 4]);
    for (let second = 0; second < 25; second++) {
      looping.process.restart();
      await world.run("1s");
      expect(members.sizes.slice(0, 2)).toEqual([4, 4]);
    }
    await world.run("15s");
    expect(members.sizes).toEqual([4, 4, 4]);
  });
});

scenario("Shards gives all shards to the newer of two live members with the same explicit id", async (members) => {
  await members.start(() => ({ count: 4, id: "same" }));
  await members.start(() => ({ count: 4, id: "same" }));
  expect(members.sizes).toEqual([0, 4]);
});

scenario(
  "a member logs a warning if its shards exceed the session's limit on ephemeral paths",
  async ({ zookeeper }, world) => {
    const warnings: string[] = [];
    const logger = testLogger({ warn: (message: string) => void warnings.push(message) });
    world.process("member", async () => {
      const client = await connect(zookeeper.connectString, { logger, maxRequestBytes: 4_096 });
      await new Shards(client, path, { count: 100 }).run(() => {});
    });
    await world.run("90s");
    expect(warnings).toContainEqual(expect.stringContaining("limit on ephemeral paths; add members"));
  },
);

describe("during a change of count, new members wait until the old shards are released", () => {
  const faults: Record<string, (operator: Client, members: Members, oldMember: string) => unknown> = {
    "the old member's znode is deleted": (operator, _, oldMember) => operator.delete(oldMember),
    "the members' directory is deleted": (_, { zookeeper }) => zookeeper.delete(`${path}/members`),
    "the plan is overwritten": (operator) => operator.set(`${path}/members`, "[".repeat(5_000)),
  };
  for (const [name, fault] of Object.entries(faults)) {
    scenario(`if ${name}`, async (members, world) => {
      await using operator = await members.connect();
      const old = await members.start(() => ({ count: 2, id: "old" }), 5_000);
      const [oldMember] = await operator.children(`${path}/members`);
      await members.start(() => ({ count: 8, id: "new" }));
      await fault(operator, members, `${path}/members/${oldMember}`);
      for (let step = 0; step < 80; step++) {
        await world.run("100ms");
        expect(members.sizes).toContain(0);
      }
      old.process.kill();
      await world.run("15s");
      expect(members.sizes[1]).toBe(8);
    });
  }
});
