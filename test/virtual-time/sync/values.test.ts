import { type Client, connect } from "@quorate/core";
import { AtomicCounter, type CounterChange, SharedValue } from "@quorate/sync";
import { describe, expect, test } from "vitest";
import { type FaultFixture, useFaultFixture } from "../../faults/support/fault-fixture.ts";
import { type SettledResult, settledResult } from "../../faults/support/recorders.ts";
import { withoutQuorum } from "../../faults/support/without-quorum.ts";
import { eventually } from "../../support/eventually.ts";
import { collectValues } from "../../support/recipes/collect-values.ts";

let fixture: FaultFixture;
let client: Client;
let observer: Client;
let path: string;

useFaultFixture("sync-values", (arranged) => {
  fixture = arranged;
  ({ client, observer, path } = arranged);
});

const unknownLoss = { error: { code: "CONNECTION_LOSS", outcome: "unknown" } };

/** The znode's data as the servers have it. */
async function stored(at = path): Promise<Buffer> {
  await observer.sync(at);
  return Buffer.from((await observer.get(at)).data ?? []);
}

/**
 * Asserts that confirmed increments are distinct, and that the total includes all of them and at most the unknown ones
 * in addition.
 */
async function expectChained(endings: readonly SettledResult<CounterChange>[], number: bigint): Promise<void> {
  const told = endings.flatMap((each) => ("value" in each ? [each.value] : []));
  const unknown = endings.flatMap((each) => ("error" in each ? [each.error] : []));
  for (const error of unknown) expect(error.outcome).toBe("unknown");
  const afters = told.map(({ after }) => after).sort((a, b) => Number(a - b));
  for (const { before, after } of told) expect(after).toBe(before + 1n);
  expect(new Set(afters).size).toBe(told.length);
  expect(number).toBeGreaterThanOrEqual(BigInt(told.length));
  expect(number).toBeLessThanOrEqual(BigInt(told.length + unknown.length));
  expect(afters.at(-1) ?? 0n).toBeLessThanOrEqual(number);
}

describe("after a lost response", () => {
  test("increment() is applied once and reports an unknown outcome", async () => {
    const counter = new AtomicCounter(client, path);
    for (const [op, number] of [
      ["create2", 1n],
      ["setData", 2n],
    ] as const) {
      const drop = fixture.routes.dropReply({ op });
      expect(await settledResult(counter.increment())).toMatchObject(unknownLoss);
      await drop.dropped;
      expect((await stored()).readBigInt64BE()).toBe(number);
    }
    expect(await counter.increment()).toMatchObject({ before: 2n, after: 3n });
  });

  test("set() succeeds, and edit() is applied once and reports an unknown outcome", async () => {
    const value = new SharedValue<number>(client, path);
    const creating = fixture.routes.dropReply({ op: "create2" });
    expect(await value.set(1)).toMatchObject({ version: 0 });
    await creating.dropped;
    const setting = fixture.routes.dropReply({ op: "setData" });
    expect(await value.set(2)).toMatchObject({ version: 1 });
    await setting.dropped;
    const updating = fixture.routes.dropReply({ op: "setData" });
    expect(await settledResult(value.edit((n) => n + 1))).toMatchObject(unknownLoss);
    await updating.dropped;
    expect((await stored()).toString()).toBe("3");
    expect(await value.edit((n) => n + 1)).toMatchObject({ after: { value: 4, version: 3 } });
  });

  test("set() reports an unknown outcome if another client has written since", async () => {
    const [mine, theirs] = [new SharedValue<string>(client, path), new SharedValue<string>(observer, path)];
    await mine.set("a");
    const drop = fixture.routes.dropReply({ op: "setData" });
    const setting = settledResult(mine.set("b"));
    fixture.routes.mode = "refuse";
    await drop.dropped;
    await theirs.set("c");
    fixture.routes.mode = "pass";
    expect(await setting).toMatchObject(unknownLoss);
    expect((await stored()).toString()).toBe('"c"');
  });
});

test("increment(), edit() and watch() continue after session expiry", async () => {
  const counter = new AtomicCounter(client, `${path}-count`);
  const value = new SharedValue<number>(client, path, { initial: 0 });
  const { told, end } = collectValues(value);
  await counter.increment();
  await value.set(1);
  await eventually(() => told.at(-1) === 1);
  const { id } = client.session;
  await fixture.cut("lost");
  const pending = [counter.increment({ timeoutMs: 60_000 }), value.edit((n) => n + 1, { timeoutMs: 60_000 })];
  await new SharedValue<number>(observer, path).set(10);
  fixture.routes.mode = "pass";
  await Promise.all(pending);
  expect(client.session.id).not.toBe(id);
  expect(await counter.get()).toBe(2n);
  expect((await stored()).toString()).toBe("11");
  await eventually(() => told.at(-1) === 11);
  expect(told).toEqual([0, 1, 10, 11].filter((n) => told.includes(n)));
  await end();
});

test("increment() stays consistent if the session expires while calls are in flight", async () => {
  const counter = new AtomicCounter(client, path);
  const endings: SettledResult<CounterChange>[] = [];
  for (let round = 0; round < 3; round++) {
    const work = Array.from({ length: 5 }, () => settledResult(counter.increment()));
    await fixture.expire();
    endings.push(...(await Promise.all(work)));
  }
  endings.push(await settledResult(counter.increment({ timeoutMs: 60_000 })));
  await expectChained(endings, (await stored()).readBigInt64BE());
});

test("increment() from four clients stays consistent under repeated connection loss", async () => {
  const others = await Promise.all(
    [1, 2].map(() => connect(fixture.routes.connectString, { sessionTimeoutMs: 20_000 })),
  );
  try {
    const counters = [client, observer, ...others].map((each) => new AtomicCounter(each, `${path}/count`));
    let cuts = 0;
    const breaking = (async () => {
      for (; cuts < 20; cuts++) {
        await new Promise((resolve) => setTimeout(resolve, 50));
        await eventually(() => client.state === "connected");
        fixture.routes.cut();
      }
    })();
    const work = counters.map(async (counter) => {
      const endings: SettledResult<CounterChange>[] = [];
      while (cuts < 20) endings.push(await settledResult(counter.increment({ timeoutMs: 60_000 })));
      return endings;
    });
    const endings = (await Promise.all(work)).flat();
    await breaking;
    await expectChained(endings, (await stored(`${path}/count`)).readBigInt64BE());
  } finally {
    await Promise.all(others.map((other) => other.close()));
  }
});

test("a loss of quorum neither drops nor duplicates a change, and watch() continues", async () => {
  const patient = await connect(fixture.ensemble.connectString, { sessionTimeoutMs: 30_000 });
  try {
    const counter = new AtomicCounter(patient, `${path}-count`);
    const value = new SharedValue<number>(patient, path);
    await counter.increment();
    await value.set(1);
    const { told, end } = collectValues(value);
    await eventually(() => told.length === 1);
    let work: Promise<SettledResult<CounterChange>[]> = Promise.resolve([]);
    await withoutQuorum(fixture.ensemble, async () => {
      work = Promise.all(Array.from({ length: 3 }, () => settledResult(counter.increment({ timeoutMs: 120_000 }))));
      await eventually(() => patient.state !== "connected");
    });
    const endings = await work;
    await eventually(() => value.edit((n) => n + 1), { boundMs: 60_000 });
    await eventually(() => told.at(-1) === 2);
    await end();
    await observer.whenConnected({ timeoutMs: 60_000 });
    await expectChained(
      [{ value: { before: 0n, after: 1n, version: 0, mzxid: 0n } }, ...endings],
      (await stored(`${path}-count`)).readBigInt64BE(),
    );
  } finally {
    await patient.close();
  }
});
