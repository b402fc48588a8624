import { ConfigTree, ConfigWatcher } from "@quorate/config";
import type { Client } from "@quorate/core";
import { describe, expect, test } from "vitest";
import { type FaultFixture, useFaultFixture } from "../faults/support/fault-fixture.ts";
import type { Routes } from "../faults/support/routes.ts";
import { allCaughtUp } from "../faults/support/server-view.ts";
import { eventually } from "../support/eventually.ts";
import type { Servers } from "../support/servers/servers.ts";

let ensemble: Servers;
let routes: Routes;
let client: Client;
let observer: Client;
let root: string;
let path: string;
let expire: FaultFixture["expire"];
let cut: FaultFixture["cut"];

useFaultFixture("config", async (fixture) => {
  ({ ensemble, routes, client, observer, expire, cut, path: root } = fixture);
  path = `${root}/app`;
  await observer.create(path, '{"n": 0}', { parents: true });
  await client.sync(path);
});

interface Settings {
  n: number;
}

function open(history?: number): Promise<ConfigWatcher<Settings>> {
  return ConfigWatcher.open(client, path, { default: { n: -1 } as unknown, history }) as Promise<
    ConfigWatcher<Settings>
  >;
}

async function put(n: number): Promise<bigint> {
  return (await observer.set(path, JSON.stringify({ n }))).mzxid;
}

async function stored(): Promise<Settings> {
  await observer.sync(path);
  return JSON.parse(Buffer.from((await observer.get(path)).data ?? []).toString()) as Settings;
}

describe("ConfigWatcher", () => {
  test("is stale while disconnected, and after a reconnect emits only the latest change", async () => {
    await using config = await open();
    const { id } = client.session;
    const changes: number[] = [];
    config.on("change", ({ value }) => changes.push(value.n));
    await cut();
    expect([config.stale, config.version.stale, config.value.n]).toEqual([true, false, 0]);
    routes.mode = "pass";
    await eventually(() => !config.stale);
    expect([changes, config.ageMs]).toEqual([[], 0]);
    await cut();
    for (let n = 1; n <= 5; n++) await put(n);
    expect(config.value.n).toBe(0);
    await allCaughtUp(ensemble);
    routes.mode = "pass";
    await eventually(() => config.value.n === 5);
    expect([client.session.id, changes]).toEqual([id, [5]]);
  });

  test("keeps editing after session expiry", async () => {
    await using config = await open();
    const { id } = client.session;
    await expire(id);
    await put(1);
    await eventually(() => config.value.n === 1 && !config.stale);
    expect(client.session.id).not.toBe(id);
    await put(2);
    await eventually(() => config.value.n === 2);
  });

  test.each(["suspended", "lost"] as const)(
    "publishes a new version if the znode is recreated while the client is %s",
    async (until) => {
      await using config = await open();
      const before = config.version;
      await cut(until);
      await observer.delete(path);
      const { stat } = await observer.create(path, '{"n": 0}');
      routes.mode = "pass";
      await eventually(() => config.version.mzxid === stat.mzxid);
      expect([config.version.version, config.value]).toEqual([before.version, before.value]);
    },
  );

  test("catches up with a deletion and a creation that happened while it was disconnected", async () => {
    await using config = await open();
    await cut();
    await observer.delete(path);
    routes.mode = "pass";
    await eventually(() => config.value.n === -1 && config.missing);
    await cut();
    await observer.create(path, '{"n": 3}');
    routes.mode = "pass";
    await eventually(() => config.value.n === 3 && !config.missing);
  });

  test("edit() waits for a reconnect and is applied once", async () => {
    await using config = await open();
    await cut();
    const editing = config.edit((draft) => void draft.n++, { timeoutMs: 30_000 });
    await put(10);
    routes.mode = "pass";
    expect((await editing).value).toEqual({ n: 11 });
    expect([await stored(), config.value]).toEqual([{ n: 11 }, { n: 11 }]);
  });

  test("edit() with a history is applied once if its response is lost", async () => {
    await using config = await open(5);
    for (let round = 1; round <= 3; round++) {
      const drop = routes.dropReply({ op: "multi", path });
      expect((await config.edit((draft) => void draft.n++)).value).toEqual({ n: round });
      await drop.dropped;
    }
    expect([await stored(), (await observer.exists(path))?.version]).toEqual([{ n: 3 }, 3]);
    expect((await config.history()).map(({ value }) => (value as Settings).n)).toEqual([3, 2, 1, 0]);
  });
});

describe("configuration during server failures", () => {
  test("edit() loses no change when the leader is killed", async () => {
    await using config = await open();
    const leader = await eventually(() => ensemble.leader());
    let made = 0;
    let unknown = 0;
    let isOver = false;
    const editing = (async () => {
      while (!isOver) {
        await config
          .edit((draft) => void draft.n++, { timeoutMs: 30_000 })
          .then(
            () => made++,
            (error: { readonly outcome?: string }) => {
              if (error.outcome === "unknown") unknown++;
            },
          );
      }
    })();
    await eventually(() => made > 20);
    await ensemble.kill(leader.id);
    const before = made;
    await ensemble.ready();
    await eventually(() => made > before + 20);
    isOver = true;
    await editing;
    const { n } = await stored();
    expect(n).toBeGreaterThanOrEqual(made);
    expect(n).toBeLessThanOrEqual(made + unknown);
    await eventually(() => config.value.n === n);
  });

  test("the value is kept and stale without a quorum, and updates again when the quorum returns", async () => {
    await using config = await open();
    await using tree = (await ConfigTree.open(client, root)) as ConfigTree;
    const down = ensemble.members.slice(0, 2);
    for (const { id } of down) await ensemble.kill(id);
    await eventually(() => config.stale && tree.stale && client.state !== "connected");
    expect([config.value, tree.value]).toEqual([{ n: 0 }, { app: { n: 0 } }]);
    for (const { id } of down) await ensemble.start(id);
    await ensemble.ready();
    await eventually(() => put(7).catch(() => undefined));
    await eventually(() => config.value.n === 7 && !config.stale);
    await eventually(() => (tree.value["app"] as Settings).n === 7 && !tree.stale);
  });
});

describe("ConfigTree", () => {
  test("applies transactions atomically across disconnects and converges", async () => {
    await observer.transaction().create(`${root}/a`, "0").create(`${root}/b`, "0").commit();
    await client.sync(root);
    await using tree = await ConfigTree.open(client, root);
    const seen: unknown[][] = [];
    tree.on("change", ({ value }) => seen.push([value["a"], value["b"]]));
    for (let round = 1; round <= 6; round++) {
      await cut(round === 3 ? "lost" : "suspended");
      await observer.transaction().set(`${root}/a`, `${round}`).set(`${root}/b`, `${round}`).commit();
      if (round === 4) await observer.delete(path);
      if (round === 5) await observer.create(path, '{"n": 5}');
      routes.mode = "pass";
      // Another transaction arrives while the client reconnects.
      await observer.transaction().set(`${root}/b`, `${round}.5`).set(`${root}/a`, `${round}.5`).commit();
      await eventually(() => tree.value["a"] === round + 0.5);
    }
    for (const [a, b] of seen) expect(b).toBe(a);
    expect(tree.value).toEqual({ a: 6.5, b: 6.5, app: { n: 5 } });
  });
});
