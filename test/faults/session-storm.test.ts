import { isDeepStrictEqual } from "node:util";
import { type Client, connect } from "@quorate/core";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { sleep } from "../support/sleep.ts";
import { Routes } from "./support/routes.ts";
import { Seeded } from "./support/seeded.ts";
import { idOf, liveSessions, membersServing, treeAt } from "./support/server-view.ts";
import { type Storm, StormClient } from "./support/storm-client.ts";

const seed = Number(process.env["QUORATE_STORM_SEED"] ?? 20_261_121);
const rounds = 20;

let ensemble: ZooKeeperEnsemble;

beforeAll(async () => {
  ensemble = await startEnsemble();
});

afterAll(async () => {
  await ensemble?.close();
});

/** The faults for the clients' connections and for the members. Each one heals itself before it resolves. */
function faults(clients: readonly StormClient[], random: Seeded): readonly (() => Promise<void>)[] {
  const anyClient = (): StormClient => random.pick(clients);
  const anyMember = (): number => random.pick(ensemble.members).id;
  // Fail one member at a time, and only after all have rejoined. A member that is still catching up when its leader
  // dies can be elected for the epoch that it recorded, without the missing writes. ZooKeeper 3.8.0 then truncates
  // acknowledged writes on the other members (ZOOKEEPER-4643).
  const memberInTurn = async (): Promise<number> => {
    await ensemble.ready();
    return anyMember();
  };
  return [
    async () => {
      // Cut off a lock holder. Its lease must not overlap with that of its successor.
      const { routes, client } = await eventually(() => clients.find(({ isHolding }) => isHolding));
      routes.mode = "blackhole";
      await eventually(() => client.state === "lost");
      await sleep(random.between(0, 1_500));
      routes.mode = "pass";
    },
    async () => anyClient().routes.cut(),
    async () => {
      const { routes } = anyClient();
      routes.mode = "refuse";
      routes.cut();
      await sleep(random.between(50, 800));
      routes.mode = "pass";
    },
    async () => {
      const { routes } = anyClient();
      routes.mode = "blackhole";
      await sleep(random.between(200, 2_500));
      routes.mode = "pass";
    },
    async () => {
      const proxy = anyClient().routes.to(anyMember());
      proxy.delayMs = random.between(20, 300);
      await sleep(random.between(200, 800));
      proxy.delayMs = 0;
    },
    async () => {
      const member = ensemble.member(await memberInTurn());
      member.proxy.mode = random.pick(["refuse", "blackhole"]);
      member.proxy.cut();
      await ensemble.restart(member.id);
      member.proxy.mode = "pass";
    },
    async () => {
      const member = await memberInTurn();
      await ensemble.kill(member);
      await sleep(random.between(0, 500));
      await ensemble.start(member);
    },
    async () => {
      const member = await memberInTurn();
      await ensemble.pause(member);
      await sleep(random.between(200, 1_500));
      await ensemble.resume(member);
    },
  ];
}

/**
 * The counter and the log on one member. Omits the lock's directory, a container that the servers may delete at any
 * time.
 */
async function stateAt(member: Client): Promise<ReadonlyMap<string, string>> {
  return new Map([...(await treeAt(member, "/storm/counter")), ...(await treeAt(member, "/storm/log"))]);
}

test(`counters, reads and locks stay consistent through ${rounds} rounds of faults (seed ${seed})`, async () => {
  const random = new Seeded(seed);
  const storm: Storm = { isOver: false, holders: new Set(), versions: new Set(), violations: [] };
  await using observer = await connect(ensemble.connectString);
  await observer.create("/storm");
  await observer.create("/storm/counter", "0");
  await observer.create("/storm/log");
  const clients: StormClient[] = [];
  try {
    for (let count = 0; count < 3; count++) clients.push(await StormClient.open(await Routes.open(ensemble), storm));
    let isEnded = false;
    const running = Promise.all(clients.map((client) => client.run())).finally(() => {
      isEnded = true;
    });
    const possible = faults(clients, random);
    for (let round = 0; round < rounds; round++) {
      // Run each fault at least once.
      await (possible[round] ?? random.pick(possible))();
      await sleep(random.between(0, 300));
    }
    await ensemble.ready();
    storm.isOver = true;
    await eventually(() => isEnded, { boundMs: 60_000 });
    await running;
  } finally {
    storm.isOver = true;
    for (const { client, routes } of clients) {
      await client.close();
      await routes.close();
    }
  }
  expect(storm.violations).toEqual([]);

  // All sessions and contenders must be gone.
  const ids = clients.flatMap(({ sessions }) => [...sessions]);
  await eventually(async () => {
    const live = await liveSessions(ensemble);
    return ids.every((id) => !live.has(BigInt.asUintN(64, id)));
  });
  // A follower may learn of a session's end later than the leader.
  for (const id of ids) await eventually(async () => (await membersServing(ensemble, id)).length === 0);
  await observer.sync("/storm");
  if ((await observer.exists("/storm/lock")) !== undefined) expect(await observer.children("/storm/lock")).toEqual([]);

  // The clients' counts must match the leader and a majority, but not necessarily every member. After kills and pauses,
  // a ZooKeeper 3.8.0 member may keep a write that the others truncated (ZOOKEEPER-4712, fixed in 3.9.3), and a client
  // cannot prevent that.
  await using reader = await connect(ensemble.member(await idOf(ensemble, "leader")).connectString);
  const state = await stateAt(reader);
  const others: unknown[] = [];
  for (const { connectString } of ensemble.members) {
    await using member = await connect(connectString);
    others.push(await stateAt(member));
  }
  expect(others.filter((other) => !isDeepStrictEqual(other, state)).length).toBeLessThan(2);
  const count = Number(state.get("/storm/counter"));
  const sum = (of: (client: StormClient) => number): number => clients.reduce((total, client) => total + of(client), 0);
  expect(count).toBeGreaterThanOrEqual(sum(({ increments }) => increments));
  expect(count).toBeLessThanOrEqual(sum(({ increments, unknown }) => increments + unknown));
  expect((await reader.get("/storm/counter")).stat.version).toBe(count);
  const entries = [...state.keys()].filter((path) => path.startsWith("/storm/log/")).sort();
  const tokens = entries.map((path) => BigInt(state.get(path) ?? -1));
  expect(tokens.length).toBeGreaterThanOrEqual(sum(({ holds }) => holds));
  expect(tokens.every((token, index) => index === 0 || token > (tokens[index - 1] as bigint))).toBe(true);
  for (const { increments, holds, reads } of clients) {
    for (const done of [increments, holds, reads]) expect(done).toBeGreaterThan(0);
  }
});
