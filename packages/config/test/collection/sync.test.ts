import { simulate } from "@quorate/testing/simulation";
import { describe, expect, test, vi } from "vitest";
import { lag, setUp } from "../../../../test/simulation/support/lagging-member.ts";
import { sleep } from "../../../../test/support/sleep.ts";
import { ConfigCollection } from "../../src/index.ts";
import { LatestDecoder } from "../../src/live/latest-decoder.ts";
import { createMany, schema, slowSchema, withChildren } from "./fixture.ts";

describe.for([
  ["persistent", "3.9.6"],
  ["one-shot", "3.5.10"],
] as const)("with %s watches", ([, version]) => {
  test("sync() waits for a large transaction, and for a throttled listing after it", () =>
    withChildren(
      async ({ client, admin }) => {
        await using limits = await ConfigCollection.open(client, "/t", { schema });
        await createMany(admin, 150);
        await limits.sync();
        expect(limits.size).toBe(152);
        await admin.create("/t/c", '{"rate":3}');
        await limits.sync();
        expect(limits.get("c")).toEqual({ rate: 3 });
      },
      { version },
    ));

  test.for(["follower", "leader"] as const)("sync() waits for a write that a lagging %s lacks", (role) =>
    simulate({ seed: 1 }, async (world) => {
      const { writer, reader, moveReader, [role]: lagging } = await setUp(world, { version });
      moveReader(lagging);
      await using limits = await ConfigCollection.open(reader, "/t");
      setTimeout(lag(lagging), 500);
      await writer.create("/t");
      await writer.create("/t/a", "1");
      await limits.sync();
      expect(limits.get("a")).toBe(1);
    }),
  );

  test("sync() waits for the writes that the client missed before its session expired", () =>
    simulate({ seed: 1 }, async (world) => {
      const { ensemble, follower, leader, writer, reader, moveReader } = await setUp(world, { version });
      await writer.create("/t");
      await createMany(writer, 3, "0");
      await using limits = await ConfigCollection.open(reader, "/t");
      const sessionId = reader.session.id;
      ensemble.kill(follower.id);
      moveReader(follower);
      await writer.transaction().delete("/t/n0").set("/t/n1", "1").create("/t/n3", "3").commit();
      await world.run("60s");
      moveReader(leader);
      await limits.sync();
      expect(Object.fromEntries(limits)).toEqual({ n1: 1, n2: 0, n3: 3 });
      expect(reader.session.id).not.toBe(sessionId);
    }));

  test("open() and sync() resolve although the children change faster than they are validated", () =>
    withChildren(
      async ({ client, admin, world }) => {
        const slow = schema.refine(() => sleep(100).then(() => true));
        let written = 0;
        let isBusy = true;
        const write = async (): Promise<void> => {
          for (let rate = 3; isBusy; rate++) {
            await admin.transaction().set("/t/a", JSON.stringify({ rate })).create(`/t/n${rate}`, "{}").commit();
            written = rate;
            await world.run(20);
          }
        };
        const writing = write();
        try {
          await using limits = await ConfigCollection.open(client, "/t", { schema: slow, timeoutMs: 2_000 });
          for (let round = 0; round < 3; round++) {
            await world.run(50);
            const before = written;
            await limits.sync({ timeoutMs: 2_000 });
            expect(limits.get("a")?.rate).toBeGreaterThanOrEqual(before);
          }
        } finally {
          isBusy = false;
          await writing;
        }
      },
      { version },
    ));
});

describe("on a read-only server", () => {
  const withReadOnlyMember = (run: (setup: Awaited<ReturnType<typeof setUp>>) => Promise<void>): Promise<void> =>
    simulate({ seed: 1 }, async (world) => {
      const setup = await setUp(world, { readOnlyMode: true, version: "3.5.10" }, { readOnly: true });
      await setup.writer.create("/t");
      await createMany(setup.writer, 150);
      await world.run(100);
      setup.ensemble.partition([setup.follower.id]);
      await world.run("20s");
      await run(setup);
    });

  test("sync() rejects", () =>
    withReadOnlyMember(async ({ reader, follower, moveReader }) => {
      await using limits = await ConfigCollection.open(reader, "/t");
      moveReader(follower);
      await expect(limits.sync()).rejects.toMatchObject({ code: "NOT_READ_ONLY" });
    }));

  test("sync() rejects if the client moves there before it has read the writes", () =>
    withReadOnlyMember(async ({ reader, writer, follower, moveReader }) => {
      await using limits = await ConfigCollection.open(reader, "/t");
      const sync = reader.sync.bind(reader);
      vi.spyOn(reader, "sync").mockImplementationOnce(async (path, options) => {
        await sync(path, options);
        moveReader(follower);
      });
      // The listing that would find this child is throttled.
      await writer.create("/t/a", "1");
      await expect(limits.sync()).rejects.toMatchObject({ code: "NOT_READ_ONLY" });
      expect(limits.get("a")).toBeUndefined();
    }));
});

describe("during a slow validation", () => {
  test("sync() also waits for the write that is queued after it", () =>
    withChildren(async ({ client, admin, world }) => {
      await using limits = await ConfigCollection.open(client, "/t", { schema: slowSchema });
      await admin.set("/t/a", '{"rate":3}');
      await world.run("1s");
      await admin.set("/t/a", '{"rate":4}');
      await world.run("3s");
      await limits.sync();
      expect(limits.get("a")).toEqual({ rate: 4 });
    }));

  test("sync() resolves if the write that is queued after it cannot be decoded", () =>
    withChildren(async ({ client, admin, world }) => {
      await using limits = await ConfigCollection.open(client, "/t", { schema: slowSchema });
      await admin.set("/t/a", '{"rate":3}');
      await world.run("1s");
      await admin.set("/t/a", "{");
      await limits.sync({ timeoutMs: 5_000 });
      expect([limits.get("a"), [...limits.invalid.keys()]]).toEqual([{ rate: 3 }, ["a"]]);
    }));

  test.for([1, 2])("sync() rejects when the collection is closed, after %i writes", (writes) =>
    withChildren(async ({ client, admin, world }) => {
      const limits = await ConfigCollection.open(client, "/t", { schema: slowSchema });
      for (let count = 0; count < writes; count++) {
        await admin.set("/t/a", '{"rate":60}');
        await world.run("1s");
      }
      world.at(world.now + 1_000, () => limits.close());
      await expect(limits.sync({ timeoutMs: 2_000 })).rejects.toMatchObject({ code: "CLOSED", op: "sync" });
    }),
  );
});

test("sync() of a closed collection rejects without waiting for a server", () =>
  withChildren(async ({ client, ensemble }) => {
    const limits = await ConfigCollection.open(client, "/t");
    await limits.close();
    ensemble.pause(1);
    await expect(limits.sync({ timeoutMs: 1_000 })).rejects.toMatchObject({ code: "CLOSED" });
    ensemble.resume(1);
  }));

test.for([
  ["a synchronous", schema],
  ["an asynchronous", slowSchema],
] as const)("sync() visits no child that %s schema has validated, and leaves no subscription", ([, childSchema]) =>
  withChildren(async ({ client, admin, world }) => {
    await using limits = await ConfigCollection.open(client, "/t", { schema: childSchema });
    await admin.set("/t/a", '{"rate":5}');
    await world.run("1s");
    await admin.delete("/t/a");
    using whenDecoded = vi.spyOn(LatestDecoder.prototype, "whenDecoded");
    const states = vi.spyOn(client, "states");
    await limits.sync();
    expect(whenDecoded).not.toHaveBeenCalled();
    expect(states.mock.calls).toMatchObject([[{ signal: { aborted: true } }]]);
  }),
);

test("sync() stops waiting for a server when it times out", () =>
  withChildren(async ({ client, ensemble, world }) => {
    await using limits = await ConfigCollection.open(client, "/t");
    const sync = vi.spyOn(client, "sync");
    ensemble.pause(1);
    await expect(limits.sync({ timeoutMs: 1_000 })).rejects.toMatchObject({ code: "TIMEOUT" });
    await world.run(10);
    expect(sync.mock.settledResults).toMatchObject([{ type: "rejected" }]);
    ensemble.resume(1);
  }));
