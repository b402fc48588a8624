import { once } from "node:events";
import { type Client, connect } from "@quorate/core";
import { LeaderLatch, type Term } from "@quorate/leader";
import { type Shard, Shards } from "@quorate/shards";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, expectTypeOf, it } from "vitest";
import { testLogger } from "../../support/logger.ts";
import { sleep } from "../../support/sleep.ts";

const hang = (): Promise<never> => new Promise(() => {});
const outcome = (call: Promise<unknown>): Promise<unknown> => call.catch((error: { code?: string }) => error.code);

function scenario(play: (open: () => Promise<Client>, warnings: string[], world: World) => Promise<void>) {
  return simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    const warnings: string[] = [];
    const logger = testLogger({ warn: (message: string) => void warnings.push(message) });
    await world.run("2s");
    await play(() => connect(connectString, { logger }), warnings, world);
  });
}

describe("LeaderLatch", () => {
  it.for([
    ["run", "an abort"],
    ["run", "a drain"],
    ["run", "resign()"],
    ["terms", "an abort"],
    ["terms", "a drain"],
    ["terms", "resign()"],
  ] as const)("%s() keeps the lease after %s until slow work has ended", ([method, cause]) =>
    scenario(async (open, warnings, world) => {
      const client = await open();
      const latch = new LeaderLatch(client, "/leader", { id: "old" });
      const stop = new AbortController();
      const events: string[] = [];
      const work = async (term: Term): Promise<void> => {
        await term.ended;
        await sleep(90_000);
        await term.transaction().create("/progress").commit();
        events.push("saved");
      };
      const iterate = async (): Promise<void> => {
        for await (const term of latch.terms({ signal: stop.signal })) await work(term);
      };
      void outcome(method === "run" ? latch.run(work, { signal: stop.signal }) : iterate());
      await world.run("1s");
      const next = new LeaderLatch(await open(), "/leader");
      void outcome(next.run(() => events.push("next")));
      if (cause === "resign()") await latch.resign();
      else if (cause === "a drain") void client.drain({ timeoutMs: 120_000 });
      else stop.abort();
      await world.run("80s");
      expect([latch.isLeader, (await next.leader())?.id]).toEqual([false, "old"]);
      await world.run("20s");
      expect(events).toEqual(["saved", "next"]);
      expect(warnings.slice(0, 2)).toEqual(
        [30_000, 60_000].map((ms) => expect.stringContaining(`did not stop within ${ms} ms; still waiting`)),
      );
    }),
  );

  it.for([undefined, Number.POSITIVE_INFINITY])(
    "run() with drainTimeoutMs %s repeats its warning of a hung callback with both remedies, until term.release()",
    (drainTimeoutMs) =>
      scenario(async (open, warnings, world) => {
        const latch = new LeaderLatch(await open(), "/leader", { drainTimeoutMs });
        const term = await new Promise<Term>((resolve) => void outcome(latch.run((held) => (resolve(held), hang()))));
        await latch.resign();
        await world.run("100s");
        expect(warnings).toEqual(Array(3).fill(expect.stringMatching(/drainTimeoutMs.*term\.release\(\)/)));
        await term.release();
        await world.run("5m");
        expect(warnings).toHaveLength(3);
      }),
  );

  it("term.release() hands over immediately after resign()", () =>
    scenario(async (open) => {
      const latch = new LeaderLatch(await open(), "/leader");
      const { value: term } = await latch.terms().next();
      await latch.resign();
      expect(await latch.leader()).toBeDefined();
      await term?.release();
      expect(await latch.leader()).toBeUndefined();
    }));

  it("a candidate without a priority yields to a higher priority that waits", () =>
    scenario(async (open, _, world) => {
      const elected: string[] = [];
      for (const options of [{ id: "first" }, { id: "plain" }, { id: "preferred", priority: 10 }]) {
        const latch = new LeaderLatch(await open(), "/leader", options);
        void latch.run(() => sleep(5_000).then(() => elected.push(latch.id)));
        await world.run("1s");
      }
      await world.run("20s");
      expect(elected).toEqual(["first", "preferred", "plain"]);
    }));

  it("the many candidates of one client yield to a higher priority that joins after several of their terms", () =>
    scenario(async (open, _, world) => {
      const [client, other] = [await open(), await open()];
      const elected: string[] = [];
      const lead = (latch: LeaderLatch): void => void latch.run(() => sleep(1_000).then(() => elected.push(latch.id)));
      for (let count = 0; count < 50; count++) lead(new LeaderLatch(client, "/leader", { id: "plain" }));
      await world.run(3_500);
      lead(new LeaderLatch(other, "/leader", { id: "preferred", priority: 10 }));
      await world.run("60s");
      expect(elected.indexOf("preferred")).toBe(4);
    }));

  it("the result of run() includes undefined unless the call has a signal", () =>
    scenario(async (open) => {
      const latch = new LeaderLatch(await open(), "/leader");
      const { signal } = new AbortController();
      expectTypeOf(await latch.run((): number => 1)).toEqualTypeOf<number | undefined>();
      expectTypeOf(await latch.run((): number => 1, { signal })).toEqualTypeOf<number>();
    }));
});

it.for(["leader", "shard"])("run() settles after shutdown() although the callback of a %s hangs", (kind) =>
  scenario(async (open, _, world) => {
    const client = await open();
    const recipe = kind === "leader" ? new LeaderLatch(client, "/work") : new Shards(client, "/work", { count: 1 });
    const running = recipe instanceof Shards ? recipe.run(hang) : recipe.run(hang);
    await world.run("1s");
    await client.shutdown({ timeoutMs: 60_000 });
    expect(await Promise.race([outcome(running), sleep(1_000).then(() => "pending")])).toBeUndefined();
    expect((await (await open()).exists("/work/0"))?.numChildren ?? 0).toBe(0);
  }),
);

describe("Shards", () => {
  it("a leaving member keeps a shard until its slow callback has ended, and its other shard moves", () =>
    scenario(async (open, _, world) => {
      const stop = new AbortController();
      const work = (shard: Shard) => once(shard.signal, "abort").then(() => sleep(shard.id * 90_000));
      void new Shards(await open(), "/shards", { count: 2, id: "old" }).run(work, { signal: stop.signal });
      await world.run("1s");
      stop.abort();
      const next = new Shards(await open(), "/shards", { count: 2, id: "next" });
      void outcome(next.run(() => {}));
      await world.run("80s");
      expect((await next.owners()).map(({ id }) => id)).toEqual(["next", "old"]);
      await world.run("20s");
      expect(next.owned).toEqual([0, 1]);
    }));

  it("run() rejects a second member of one client with the same path and id, until the first is aborted", () =>
    scenario(async (open, _, world) => {
      const client = await open();
      const stop = new AbortController();
      void new Shards(client, "/shards", { count: 2 }).run(() => {}, { signal: stop.signal });
      await world.run("1s");
      const second = new Shards(client, "/shards", { count: 2 });
      expect(await Promise.race([outcome(second.run(() => {})), sleep(1_000)])).toBe("INVALID_ARGUMENT");
      expect(await client.children("/shards/members")).toHaveLength(1);
      stop.abort();
      void outcome(second.run(() => {}));
      await world.run("2s");
      expect(second.owned).toEqual([0, 1]);
      expect(await outcome(new Shards(client, "/shards", { count: 3 }).run(() => {}))).toBe("INVALID_ARGUMENT");
    }));

  it("owners() and watch() report no owner until their count is in use", () =>
    scenario(async (open, _, world) => {
      const stop = new AbortController();
      void new Shards(await open(), "/shards", { count: 8, id: "old" }).run(() => {}, { signal: stop.signal });
      await world.run("1s");
      const next = new Shards(await open(), "/shards", { count: 4, id: "next" });
      const seen: string[] = [];
      const watch = async (): Promise<void> => {
        for await (const owners of next.watch()) seen.push(owners.map(({ id }) => id).join());
      };
      void outcome(watch());
      void outcome(next.run(() => {}));
      await world.run("2s");
      expect(await next.owners()).toEqual([]);
      stop.abort();
      await world.run("3s");
      expect(seen.filter((ids) => !ids.startsWith("next"))).toEqual([""]);
      expect(seen.at(-1)).toBe("next,next,next,next");
    }));
});
