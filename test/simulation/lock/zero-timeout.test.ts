import { connect } from "@quorate/core";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import { sleep } from "../../support/sleep.ts";
import { lockKinds } from "../support/lock-kinds.ts";
import { runs } from "../support/runs.ts";

const zero = { timeoutMs: 0 };

describe.for(lockKinds)("with timeoutMs 0, $name", ({ create, block }) => {
  test("is granted by each method if it is free", () =>
    simulate(runs(1), async (world) => {
      const lock = create(await connect(world.ensemble().connectString));
      expect(await lock.run(() => "ran", zero)).toBe("ran");
      await (await lock.acquire(zero)).release();
      expect(await lock.tryAcquire(zero)).toBeDefined();
    }));

  test("is granted to at least one of three simultaneous callers", () =>
    simulate(runs(5), async (world) => {
      const { connectString } = world.ensemble();
      const clients = await Promise.all([1, 2, 3].map(() => connect(connectString)));
      const calls = await Promise.allSettled(clients.map((client) => create(client).acquire(zero)));
      expect(calls.map(({ status }) => status)).toContain("fulfilled");
    }));

  test("does not wait for a holder, and leaves no znode", () =>
    simulate(runs(1), async (world) => {
      const { connectString } = world.ensemble();
      const client = await connect(connectString);
      const holder = await block(await connect(connectString));
      expect(await create(client).tryAcquire(zero)).toBeUndefined();
      const released = sleep(300).then(() => holder.release());
      await expect(create(client).acquire(zero)).rejects.toMatchObject({ code: "TIMEOUT" });
      expect(await client.ephemerals()).toEqual([]);
      await released;
    }));

  test("does not wait for a connection", () =>
    simulate(runs(1), async (world) => {
      const ensemble = world.ensemble({ members: 1 });
      const lock = create(await connect(ensemble.connectString));
      ensemble.kill(1);
      await sleep(100);
      await expect(Promise.race([lock.acquire(zero), sleep(10)])).rejects.toMatchObject({ code: "TIMEOUT" });
    }));
});
