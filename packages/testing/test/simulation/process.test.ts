import { randomBytes, randomFillSync } from "node:crypto";
import { lookup } from "node:dns/promises";
import { readFile } from "node:fs/promises";
import { connect as connectSocket } from "node:net";
import { scheduler } from "node:timers/promises";
import { promisify } from "node:util";
import { connect } from "@quorate/core";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";

test("kill() stops all code of a process, and its session expires", () =>
  simulate({ seed: 1 }, async (world) => {
    const zookeeper = world.ensemble();
    let ticks = 0;
    const process = world.process("service", async () => {
      const client = await connect(zookeeper.connectString, { sessionTimeoutMs: 4_000 });
      await client.create("/alive", null, { mode: "ephemeral" });
      setInterval(() => ticks++, 100);
    });
    await world.run("5s");
    process.kill();
    const atDeath = ticks;
    await using client = await connect(zookeeper.connectString);
    expect(await client.exists("/alive")).toBeDefined();
    await world.run("10s");
    expect(ticks).toBe(atDeath);
    expect(await client.exists("/alive")).toBeUndefined();
    process.restart();
    await world.run("5s");
    expect(await client.exists("/alive")).toBeDefined();
  }));

test("a paused process runs its overdue timers on resume(), and its clocks keep running", () =>
  simulate({ seed: 1 }, async (world) => {
    const seen: string[] = [];
    const process = world.process("service", async () => {
      const [clock, date] = [performance.now(), Date.now()];
      await scheduler.wait(1_000);
      seen.push(`${Math.round(performance.now() - clock)} ${Math.round(Date.now() - date)}`);
      await scheduler.wait(1_000);
      seen.push(`${Math.round(performance.now() - clock)} ${Math.round(Date.now() - date)}`);
    });
    await world.run(500);
    process.pause();
    await world.run("10s");
    expect(seen).toEqual([]);
    process.resume();
    await world.run("2s");
    expect(seen).toEqual(["10500 10500", "11500 11500"]);
  }));

test("suspend() stops the monotonic clock and the timers, but not the wall clock", () =>
  simulate({ seed: 1 }, async (world) => {
    const seen: string[] = [];
    const process = world.process("laptop", async () => {
      const [clock, date] = [performance.now(), Date.now()];
      await scheduler.wait(1_000);
      seen.push(`${Math.round(performance.now() - clock)} ${Math.round(Date.now() - date)}`);
    });
    await world.run(500);
    process.suspend();
    await world.run("10s");
    process.resume();
    await world.run(400);
    expect(seen).toEqual([]);
    await world.run(200);
    expect(seen).toEqual(["1000 11000"]);
  }));

test("setClockRate() during a suspension does not move the clock backwards", () =>
  simulate({ seed: 1 }, async (world) => {
    const seen: number[] = [];
    const process = world.process("laptop", async () => {
      for (;;) {
        seen.push(Math.round(performance.now()));
        await scheduler.wait(1_000);
      }
    });
    await world.run(500);
    process.suspend();
    await world.run("10s");
    process.setClockRate(1);
    await world.run("10s");
    process.resume();
    await world.run(600);
    expect(seen).toEqual([1_000, 2_000]);
  }));

test("timers fire early on a fast clock", () =>
  simulate({ seed: 1 }, async (world) => {
    let at = 0;
    const process = world.process("hasty", async () => {
      await scheduler.wait(10_000);
      at = world.now;
    });
    await world.run("5s");
    process.setClockRate(2);
    await world.run("5s");
    expect(Math.round(at)).toBe(7_500);
  }));

test("all Node.js timer APIs use simulated time", () =>
  simulate({ seed: 1 }, async (world) => {
    const at = (): number => Math.round(world.now);
    const seen: unknown[] = [];
    const timer = setTimeout(() => seen.push("never"), 1_000);
    const number = Number(setTimeout(() => seen.push("never"), 1_000));
    setTimeout((text) => seen.push(text, at()), 1_000, "argument");
    const interval = setInterval(() => seen.push("interval", at()), 400);
    setImmediate(() => seen.push("immediate", at()));
    AbortSignal.timeout(700).addEventListener("abort", ({ target }) =>
      seen.push(((target as AbortSignal).reason as Error).name, at()),
    );
    clearTimeout(timer);
    clearTimeout(number);
    await world.run(1_100);
    clearInterval(interval);
    await world.run(1_000);
    expect(seen).toEqual(["immediate", 0, "interval", 400, "TimeoutError", 700, "interval", 800, "argument", 1_000]);
    await expect(scheduler.wait(1_000, { signal: AbortSignal.timeout(10) })).rejects.toThrow("aborted");
  }));

test("real connections and DNS lookups fail with an error that names the target", () =>
  simulate({ seed: 1 }, async () => {
    expect(() => connectSocket({ host: "db.example", port: 5432 })).toThrow(
      "a connection to db.example:5432 would leave",
    );
    expect(() => lookup("db.example")).toThrow("db.example");
    await expect(fetch("http://api.example/")).rejects.toMatchObject({
      cause: { message: expect.stringContaining("would leave the simulation") },
    });
    await expect(connect("zk9:2181", { connectTimeoutMs: 100 })).rejects.toThrow("no simulated server has this name");
  }));

test("simulated time does not advance during a file read", async () => {
  const took: number[] = [];
  await simulate({ seed: 1 }, async (world) => {
    world.process("reader", async () => {
      for (let i = 0; i < 20; i++) {
        await scheduler.wait(10);
        const before = performance.now();
        await readFile(new URL(import.meta.url));
        took.push(performance.now() - before);
      }
    });
    world.process("other", async () => {
      for (;;) await scheduler.wait(1);
    });
    await world.run("1s");
  });
  expect(took).toEqual(Array.from({ length: 20 }, () => 0));
});

test("randomBytes() calls back with the same bytes that it returns without a callback", async () => {
  const drawn: Buffer[] = [];
  await simulate({ seed: 1 }, () => drawn.push(randomBytes(8)));
  await simulate({ seed: 1 }, async () => drawn.push(await promisify(randomBytes)(8)));
  expect(drawn[1]).toEqual(drawn[0]);
});

test("randomFillSync() fills only the given range of elements", () =>
  simulate({ seed: 1 }, () => {
    expect([...randomFillSync(new Uint32Array(4), 1, 2)].map(Boolean)).toEqual([false, true, true, false]);
    expect([...randomFillSync(new Uint32Array(3), 1)].map(Boolean)).toEqual([false, true, true]);
  }));
