import { type Client, connect } from "@quorate/core";
import { DoubleBarrier } from "@quorate/sync";
import { describe, expect, test } from "vitest";
import { type FaultFixture, useFaultFixture } from "../../faults/support/fault-fixture.ts";
import { withoutQuorum } from "../../faults/support/without-quorum.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOf } from "../../support/failures.ts";

let fixture: FaultFixture;
let client: Client;
let observer: Client;
let path: string;

useFaultFixture("sync-double-barrier", (arranged) => {
  fixture = arranged;
  ({ client, observer, path } = arranged);
});

const gateOf = (at: Client, id: string, members = 2): DoubleBarrier => new DoubleBarrier(at, path, { members, id });

/** The children of the path, except `ready`, as the servers have them. */
async function memberNames(): Promise<readonly string[]> {
  await observer.sync(path);
  return (await observer.children(path).catch(() => [])).filter((name) => name !== "ready");
}

const waitForChildren = (count: number): Promise<unknown> =>
  eventually(async () => (await memberNames()).length === count);

describe("a DoubleBarrier member that loses its session inside", () => {
  test.each(["expire", "cut"] as const)(
    "loses its lease, and the others leave and see it as lost (%s)",
    async (how) => {
      const [mine, theirs] = [gateOf(client, "mine"), gateOf(observer, "theirs")];
      const [stay] = await Promise.all([mine.enter(), theirs.enter()]);
      const leaving = theirs.leave();
      if (how === "expire") await fixture.expire();
      else await fixture.cut("lost");
      await eventually(() => stay.signal.aborted);
      expect(await leaving).toEqual({ members: 2, lost: ["mine"], unknown: [] });
      expect(await failureOf(mine.leave())).toMatchObject({ code: "LEASE_LOST" });
      expect(await memberNames()).toEqual([]);
      fixture.routes.mode = "pass";
      await Promise.all([mine.enter(), theirs.enter()]);
      expect(await Promise.all([mine.leave(), theirs.leave()])).toEqual(
        [1, 2].map(() => ({ members: 2, lost: [], unknown: [] })),
      );
    },
  );
});

describe("DoubleBarrier after a lost response", () => {
  test("enter() creates one znode and is counted once", async () => {
    const drop = fixture.routes.dropReply({ op: "create2" });
    const gate = gateOf(client, "mine");
    const entering = gate.enter();
    await drop.dropped;
    await eventually(() => client.state === "connected");
    await waitForChildren(1);
    const other = gateOf(observer, "theirs");
    await Promise.all([entering, other.enter()]);
    expect(await memberNames()).toHaveLength(2);
    await Promise.all([gate.leave(), other.leave()]);
    expect(await memberNames()).toEqual([]);
  });

  test("an aborted enter() leaves no znode", async () => {
    const controller = new AbortController();
    const drop = fixture.routes.dropReply({ op: "create2" });
    const failure = failureOf(gateOf(client, "mine").enter({ signal: controller.signal }));
    await drop.dropped;
    controller.abort();
    expect(await failure).toMatchObject({ code: "ABORTED" });
    await waitForChildren(0);
  });

  test("the transactions that open and leave a round take effect once", async () => {
    const [mine, theirs] = [gateOf(client, "mine"), gateOf(observer, "theirs")];
    const first = theirs.enter();
    await waitForChildren(1);
    const opening = fixture.routes.dropReply({ op: "multi" });
    await Promise.all([mine.enter(), first, opening.dropped]);
    const leaving = theirs.leave();
    const going = fixture.routes.dropReply({ op: "multi" });
    const rounds = await Promise.all([mine.leave(), leaving]);
    await going.dropped;
    expect(rounds).toEqual([1, 2].map(() => ({ members: 2, lost: [], unknown: [] })));
    await observer.sync(path);
    expect(await observer.children(path)).toEqual([]);
  });
});

test("DoubleBarrier.enter() has one znode in the next session after an expiry", async () => {
  const gate = gateOf(client, "mine");
  const entering = gate.enter();
  await waitForChildren(1);
  const [before] = await memberNames();
  await fixture.expire();
  await eventually(async () => {
    const [now, ...more] = await memberNames();
    return more.length === 0 && now !== undefined && now !== before;
  });
  const other = gateOf(observer, "theirs");
  await Promise.all([entering, other.enter()]);
  expect(await Promise.all([gate.leave(), other.leave()])).toEqual(
    [1, 2].map(() => ({ members: 2, lost: [], unknown: [] })),
  );
});

test("DoubleBarrier.enter() keeps waiting through a loss of quorum", async () => {
  const patient = await connect(fixture.ensemble.connectString, { sessionTimeoutMs: 30_000 });
  try {
    const gate = gateOf(patient, "mine");
    let passed = 0;
    const entering = gate.enter().then(() => passed++);
    await waitForChildren(1);
    await withoutQuorum(fixture.ensemble, async () => {
      await eventually(() => patient.state !== "connected");
      expect(passed).toBe(0);
    });
    await patient.whenConnected();
    expect(passed).toBe(0);
    const other = gateOf(observer, "theirs");
    await Promise.all([entering, other.enter()]);
    expect(await Promise.all([gate.leave(), other.leave()])).toEqual(
      [1, 2].map(() => ({ members: 2, lost: [], unknown: [] })),
    );
  } finally {
    await patient.close();
  }
});
