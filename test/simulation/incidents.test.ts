/** Incidents in which work must end or go on, and the log must name the cause. */
import { type Client, type ConnectOptions, connect, wireDriver } from "@quorate/core";
import { untilAborted } from "@quorate/core/internal";
import { LeaderLatch, type Term } from "@quorate/leader";
import { EphemeralNode } from "@quorate/liveness";
import { Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { Schedule } from "@quorate/schedule";
import { Shards } from "@quorate/shards";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, it } from "vitest";
import { testLogger } from "../support/logger.ts";
import { sleep } from "../support/sleep.ts";
import { distantTransport } from "./support/distant-transport.ts";

const distant = (roundTripMs: number): ConnectOptions => ({
  driver: wireDriver({ transport: distantTransport(roundTripMs) }),
});

/** Options whose logger adds each warning and its `reason` to `lines`. */
function logging(lines: string[]): ConnectOptions {
  const warn = (message: string, { reason }: { readonly reason?: Error } = {}): void =>
    void lines.push(reason === undefined ? message : `${message}: ${reason.message}`);
  return { logger: testLogger({ warn, error: warn }) };
}

describe("delete() with recursive", () => {
  it("starts only a few terms of running elections, whose candidates all rejoin", () =>
    simulate({ seed: 1 }, async (world) => {
      const { connectString } = world.ensemble({ members: 1 });
      let terms = 0;
      for (const path of ["/app/a", "/app/a", "/app/b", "/app/b"]) {
        const latch = new LeaderLatch(await connect(connectString), path);
        latch.run((term) => (terms++, term.ended)).catch(() => {});
      }
      await sleep(500);
      const operator = await connect(connectString, distant(20));
      await expect(operator.delete("/app", { recursive: true })).rejects.toMatchObject({ code: "NOT_EMPTY" });
      await sleep(1_000);
      expect(terms).toBeLessThanOrEqual(4);
      for (const path of ["/app/a", "/app/b"]) expect(await operator.children(path)).toHaveLength(2);
    }));

  it.for([
    ["mutex", 10, (client: Client) => new Mutex(client, "/app/lock")],
    ["mutex", 200, (client: Client) => new Mutex(client, "/app/lock")],
    ["write lock", 10, (client: Client) => new ReadWriteLock(client, "/app/lock").write],
    ["semaphore", 10, (client: Client) => new Semaphore(client, "/app/lock", { limit: 1 })],
  ] as const)("rejects with NOT_EMPTY after one pass over a stuck %s with %i waiters", ([, waiters, lockOf]) =>
    simulate({ seed: 1 }, async (world) => {
      const { connectString } = world.ensemble({ members: 1 });
      const clients = await Promise.all(Array.from({ length: 10 }, () => connect(connectString, { logger: false })));
      await lockOf(await connect(connectString, { logger: false })).acquire();
      let started = 0;
      for (let count = 0; count < waiters; count++) {
        lockOf(clients[count % clients.length] as Client)
          .run(() => (started++, sleep(3_000)))
          .catch(() => {});
      }
      await sleep(500);
      const operator = await connect(connectString, distant(20));
      const error = await operator.delete("/app", { recursive: true }).catch((reason: unknown) => reason);
      await sleep(1_000);
      expect(started).toBeLessThanOrEqual(2);
      expect(error).toMatchObject({ code: "NOT_EMPTY", message: expect.stringContaining("quorate unlock") });
    }),
  );

  it("rejects with NOT_EMPTY after one pass over an election with 10 candidates", () =>
    simulate({ seed: 1 }, async (world) => {
      const { connectString } = world.ensemble({ members: 1 });
      let terms = 0;
      for (let count = 0; count < 10; count++) {
        new LeaderLatch(await connect(connectString, { logger: false }), "/app/leader")
          .run((term) => (terms++, term.ended))
          .catch(() => {});
      }
      await sleep(1_000);
      const operator = await connect(connectString, distant(20));
      const error = await operator.delete("/app", { recursive: true }).catch((reason: unknown) => reason);
      await sleep(1_000);
      expect(terms).toBe(2);
      expect(error).toMatchObject({ code: "NOT_EMPTY", message: expect.stringContaining("this election") });
    }));

  it.for([
    ["schedule", (client: Client) => new Schedule(client, "/app/job", { every: "1m" }).run(() => {})],
    [
      "group of shards",
      (client: Client) => new Shards(client, "/app/job", { count: 4 }).run(({ signal }) => untilAborted(signal)),
    ],
  ] as const)("rejects with NOT_EMPTY and names a %s whose 10 processes rejoin", ([kind, run]) =>
    simulate({ seed: 1 }, async (world) => {
      const { connectString } = world.ensemble({ members: 1 });
      for (let count = 0; count < 10; count++) run(await connect(connectString, { logger: false })).catch(() => {});
      await sleep(15_000);
      const operator = await connect(connectString, distant(20));
      const error = await operator.delete("/app", { recursive: true }).catch((reason: unknown) => reason);
      expect(error).toMatchObject({ code: "NOT_EMPTY", message: expect.stringContaining(`rejoined this ${kind}`) });
    }),
  );

  it("rejects with NOT_EMPTY while kept nodes keep refilling the tree, and then deletes no more znodes", () =>
    simulate({ seed: 1 }, async (world) => {
      const { connectString } = world.ensemble({ members: 1 });
      const owner = await connect(connectString);
      const paths = ["/app/a/node", "/app/b/node"];
      for (const path of paths) await EphemeralNode.keep(owner, path, "");
      const read = () => Promise.all(paths.map((path) => owner.get(path)));
      const operator = await connect(connectString, distant(20));
      await expect(operator.delete("/app", { recursive: true, timeoutMs: 8_000 })).rejects.toMatchObject({
        code: "NOT_EMPTY",
        message: expect.stringMatching(/keep creating.*part of \/app is already deleted/),
      });
      await sleep(100);
      const before = await read();
      await sleep(1_000);
      expect(await read()).toEqual(before);
    }));

  it("outlasts a burst of creates, also after a tree that takes longer than its limit", () =>
    simulate({ seed: 1 }, async (world) => {
      const { connectString } = world.ensemble({ members: 1 });
      const writer = await connect(connectString);
      const create = () => writer.create("/app/item-", null, { mode: "persistent-sequential", parents: true });
      await writer.create("/app");
      await Promise.all(Array.from({ length: 128 * 60 }, create));
      const operator = await connect(connectString, distant(100));
      const deleting = operator.delete("/app", { recursive: true });
      await sleep(5_500);
      for (let count = 0; count < 150; count++) await Promise.all([create(), sleep(30)]);
      await deleting;
      expect(await operator.exists("/app")).toBeUndefined();
    }));
});

it.for(["run", "terms"] as const)("a lost term whose code in %s() hangs is released after drainTimeoutMs", (method) =>
  simulate({ seed: 1 }, async (world) => {
    const ensemble = world.ensemble({ members: 1 });
    const lines: string[] = [];
    const options = { onSuspended: "abort", drainTimeoutMs: 3_000 } as const;
    const hung = new LeaderLatch(await connect(ensemble.connectString, logging(lines)), "/leader", options);
    const standby = new LeaderLatch(await connect(ensemble.connectString), "/leader");
    const finishes: (() => void)[] = [];
    const hang = (): Promise<void> => new Promise((resolve) => finishes.push(resolve));
    const iterate = async (): Promise<void> => {
      for await (const _ of hung.terms()) await hang();
    };
    (method === "run" ? hung.run(hang) : iterate()).catch(() => {});
    await sleep(500);
    standby.run((term) => term.ended).catch(() => {});
    await sleep(500);
    ensemble.restart(1);
    await sleep(2_500);
    expect(standby.isLeader).toBe(false);
    await sleep(2_000);
    expect(standby.isLeader).toBe(true);
    expect(lines.filter((line) => line.includes("did not stop within 3000 ms"))).toHaveLength(1);

    expect(await standby.participants()).toHaveLength(1);
    finishes[0]?.();
    await sleep(500);
    expect([(await standby.participants()).length, finishes.length]).toEqual([2, 1]);
  }),
);

it("a callback that hangs after its session was lost gets one warning, also if the latch is then aborted", () =>
  simulate({ seed: 1 }, async (world) => {
    const ensemble = world.ensemble({ members: 1 });
    const lines: string[] = [];
    const client = await connect(ensemble.connectString, logging(lines));
    const controller = new AbortController();
    const hang = (term: Term): Promise<void> => {
      ensemble.kill(1);
      void term.ended.then(() => sleep(1_000)).then(() => controller.abort());
      return new Promise(() => {});
    };
    const latch = new LeaderLatch(client, "/leader", { drainTimeoutMs: 3_000 });
    await expect(latch.run(hang, { signal: controller.signal })).rejects.toMatchObject({ code: "ABORTED" });
    expect(lines.filter((line) => line.includes("did not stop"))).toHaveLength(1);
  }));

it("shards.watch() yields the new owners while a znode below the path changes in every round trip", () =>
  simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    const client = await connect(connectString);
    await client.create("/shards/offsets/0", "0", { parents: true });
    const router = new Shards(await connect(connectString, distant(40)), "/shards", { count: 2 });
    let owners = 0;
    const watch = async (): Promise<void> => {
      for await (const now of router.watch()) owners = now.length;
    };
    watch().catch(() => {});
    await sleep(500);
    new Shards(client, "/shards", { count: 2 }).run(() => sleep(60_000)).catch(() => {});
    for (let offset = 0; offset < 600; offset++) await Promise.all([client.set("/shards/offsets/0", "1"), sleep(10)]);
    expect(owners).toBe(2);
  }));

describe("a health check that returns false", () => {
  it.for([true, false])("logs one warning that names the instance (healthy at first: %s)", (isHealthyAtFirst) =>
    simulate({ seed: 1 }, async (world) => {
      const lines: string[] = [];
      const client = await connect(world.ensemble({ members: 1 }).connectString, logging(lines));
      lines.length = 0;
      let isHealthy = isHealthyAtFirst;
      const healthCheck = { check: () => isHealthy, intervalMs: 1_000 };
      await new ServiceRegistry(client).register({ name: "orders", address: "192.0.2.1", port: 80, healthCheck });
      isHealthy = false;
      await sleep(200_000);
      expect(lines).toEqual([expect.stringMatching(/health check of \/services\/orders\/.* returned false/)]);
    }),
  );

  it("logs one warning a minute if it flaps", () =>
    simulate({ seed: 1 }, async (world) => {
      const lines: string[] = [];
      const client = await connect(world.ensemble({ members: 1 }).connectString, logging(lines));
      lines.length = 0;
      let count = 0;
      await EphemeralNode.keep(client, "/node", "", {
        healthCheck: { check: () => count++ % 2 === 0, intervalMs: 500 },
      });
      await sleep(150_000);
      expect(lines).toHaveLength(3);
    }));
});

it.for([
  ["a pause", /this process was paused for 30\.\d s/],
  ["an outage with a short pause", /no server confirmed the session in time/],
  ["an outage", /no server confirmed the session in time/],
] as const)("the warning and a lease's errors name the cause if a session is lost in %s", ([cause, expected]) =>
  simulate({ seed: 1 }, async (world) => {
    const ensemble = world.ensemble({ members: 1 });
    const lines: string[] = [];
    const errors: string[] = [];
    const process = world.process("service", async () => {
      const lease = await new Mutex(await connect(ensemble.connectString, logging(lines)), "/lock").acquire();
      lease.signal.addEventListener("abort", () => errors.push(String(lease.signal.reason)));
      try {
        // After a pause, this runs before the session has ended.
        for (;;) await sleep(10).then(() => lease.assertHeld());
      } catch (error) {
        errors.push(String(error));
      }
    });
    await world.run("5s");
    if (cause === "a pause") process.pause();
    else ensemble.kill(1);
    if (cause === "an outage with a short pause") {
      await world.run("4s");
      process.pause();
      world.at(world.now + 4_000, () => process.resume());
    }
    await world.run("30s");
    if (cause === "a pause") process.resume();
    await world.run("1s");
    expect(lines.find((line) => line.includes("session was lost"))).toMatch(expected);
    expect(errors).toEqual([expect.stringMatching(expected), expect.stringMatching(expected)]);
  }),
);
