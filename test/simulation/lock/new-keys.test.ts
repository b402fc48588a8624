import { type Client, connect, wireDriver } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, it } from "vitest";
import { lockNewKeys, streakKeys } from "../../support/recipes/lock-shortcuts.ts";
import { setHardQuota } from "../../support/servers/hard-quota.ts";
import { sleep } from "../../support/sleep.ts";
import { runs } from "../support/runs.ts";
import { withholdingTransport } from "../support/withholding-transport.ts";

it.for([
  { version: "3.9.6", replicas: 1, inFlight: 1, returnsEvery: Number.POSITIVE_INFINITY, maxCommits: 2.05 },
  { version: "3.8.0", replicas: 1, inFlight: 32, returnsEvery: Number.POSITIVE_INFINITY, maxCommits: 0.3 },
  { version: "3.8.0", replicas: 3, inFlight: 16, returnsEvery: 1_000, maxCommits: 0.7 },
  // A key that returns from another replica costs a rejected transaction, which checks its listing.
  { version: "3.9.6", replicas: 3, inFlight: 16, returnsEvery: 20, maxCommits: 1.5 },
])("a lock for a new key costs few commits: %o", ({ version, replicas, inFlight, returnsEvery, maxCommits }) =>
  simulate(runs(1), async (world) => {
    const { connectString } = world.ensemble({ members: 1, version });
    const observer = await connect(connectString);
    await observer.create("/locks");
    const clients = await Promise.all(Array.from({ length: replicas }, () => connect(connectString)));
    const lastKeys: number[] = [];
    const count = 700 * replicas;
    let next = 0;
    const zxidAfter = async (last: number): Promise<bigint> => {
      const work = async (client: Client, index: number): Promise<void> => {
        while (next < last) {
          // A key returns from the next replica, whose directory still exists.
          const key = (++next % returnsEvery === 0 && lastKeys[(index + 1) % replicas]) || next;
          await new Mutex(client, `/locks/${key}`).run(() => (lastKeys[index] = key));
        }
      };
      await Promise.all(Array.from({ length: inFlight }, () => clients.map(work)).flat());
      return (await observer.set("/locks", "")).mzxid;
    };
    const before = await zxidAfter(count);
    expect(Number((await zxidAfter(2 * count)) - before) / count).toBeLessThanOrEqual(maxCommits);
  }),
);

describe.for(["3.8.0", "3.9.6"])("on ZooKeeper %s", (version) => {
  it.for(["no fault", "a wrong prediction", "a deleted parent", "a quota", "a lost request", "a lost response"])(
    "locks whose directories share their transaction keep their order and leave nothing after %s",
    (fault) =>
      simulate(runs(1), async (world) => {
        const ensemble = world.ensemble({ members: 1, version, enforceQuota: true });
        const { transport, requests, withhold } = withholdingTransport();
        const client = await connect(ensemble.connectString, { driver: wireDriver({ transport }) });
        const other = await connect(ensemble.connectString);
        await other.create("/locks");
        await lockNewKeys(client, "/locks", streakKeys);
        await sleep(10_000);
        expect(await other.children("/locks")).toEqual([]);

        if (fault === "a wrong prediction") await new Mutex(other, "/locks/b").run(() => {});
        if (fault === "a deleted parent") await other.delete("/locks");
        if (fault === "a quota") await setHardQuota(other, "/locks", { bytes: 1 });
        if (fault === "a lost request") void withhold("multi");
        if (fault === "a lost response") void withhold("multi").then((apply) => apply());
        requests.length = 0;
        const contend = async (key: string): Promise<void> => {
          const calls = [0, 1, 2].map(() => new Mutex(client, `/locks/${key}`).run((lease) => lease.fencingToken));
          if (fault === "a quota") {
            expect(await Promise.allSettled(calls)).toMatchObject(
              calls.map(() => ({ reason: { code: "QUOTA_EXCEEDED" } })),
            );
            return;
          }
          const tokens = await Promise.all(calls);
          expect(tokens).toEqual([...new Set(tokens)].toSorted((a, b) => Number(a - b)));
        };
        await Promise.all(["a", "b", "c"].map(contend));
        expect(requests[0]).toBe("multi");

        await sleep(10_000);
        ensemble.reapContainers();
        await sleep(100);
        for (const key of ["a", "b", "c"]) expect(await other.exists(`/locks/${key}`)).toBeUndefined();
      }),
  );
});

describe("with new and existing keys below one parent", () => {
  const existing = Array.from({ length: 200 }, (_, index) => `/locks/old-${index}`);

  it.for([5, 90])("a lock costs at most 0.5 commits if %i in 100 keys are new", (percentNew) =>
    simulate(runs(1), async (world) => {
      const { connectString } = world.ensemble({ members: 1 });
      const [client, observer] = [await connect(connectString), await connect(connectString)];
      await Promise.all(["/locks", ...existing].map((path) => observer.create(path)));
      let next = 0;
      const zxidAfter = async (last: number): Promise<bigint> => {
        const work = async (): Promise<void> => {
          while (++next < last) {
            const isNew = (next * 37) % 100 < percentNew;
            await new Mutex(client, isNew ? `/locks/${next}` : (existing[next % 200] as string)).run(() => {});
          }
        };
        await Promise.all(Array.from({ length: 32 }, work));
        return (await observer.set("/locks", "")).mzxid;
      };
      const before = await zxidAfter(3_000);
      expect(Number((await zxidAfter(5_000)) - before) / 2_000).toBeLessThanOrEqual(0.5);
    }),
  );

  it("a remembered directory that another client has deleted costs as much as a new key without a prediction", () =>
    simulate(runs(1), async (world) => {
      const { connectString } = world.ensemble({ members: 1 });
      const { transport, requests } = withholdingTransport();
      const client = await connect(connectString, { driver: wireDriver({ transport }) });
      const other = await connect(connectString);
      await Promise.all(["/locks", "/locks/old"].map((path) => other.create(path)));
      const requestsOf = async (path: string): Promise<string[]> => {
        requests.length = 0;
        expect(await new Mutex(client, path).run(async () => (await other.children(path)).length)).toBe(1);
        return [...requests];
      };
      const unpredicted = await requestsOf("/locks/first");
      await lockNewKeys(client, "/locks", 20);
      const mispredicted = await requestsOf("/locks/old");
      expect(await requestsOf("/locks/old")).toHaveLength(mispredicted.length - 1);
      await other.delete("/locks/old");
      expect(await requestsOf("/locks/old")).toEqual(unpredicted);
    }));
});
