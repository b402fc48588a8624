import type { Client } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { zookeeperTest } from "@quorate/testing/vitest";
import { beforeEach, describe, expect, onTestFinished, vi } from "vitest";
import { statesOf } from "../../../../test/faults/support/recorders.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { DoubleBarrier } from "../../src/double-barrier/double-barrier.ts";

/** A leaked watch or ephemeral znode fails the test. */
const test = zookeeperTest({ listen: false });

let path = "";
let tests = 0;

beforeEach(() => {
  path = `/gates/${++tests}`;
});

const memberOf = (client: Client, id: string, members = 2): DoubleBarrier =>
  new DoubleBarrier(client, path, { members, id });

const serverOf = ({ server }: { readonly server: EmbeddedServer | undefined }): EmbeddedServer =>
  server ?? expect.fail("no server");

/** The barrier's sorted children, including `ready`. */
const at = async (client: Client): Promise<readonly string[]> => (await client.children(path)).sort();

async function waitForChildren(client: Client, count: number): Promise<void> {
  await eventually(async () => (await client.children(path).catch(() => [])).length === count);
}

/** Waits until the roster lists this many members as leaving. */
async function begunToLeave(client: Client, count: number): Promise<void> {
  await eventually(async () => {
    const { data } = await client.get(`${path}/ready`);
    return (JSON.parse(Buffer.from(data ?? []).toString()) as { left: string[] }).left.length === count;
  });
}

const all = (left: number) => ({ members: left, lost: [], unknown: [] });

describe("DoubleBarrier", () => {
  test("enter() waits until all members have entered, and leave() until all have left", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const [a, b, c] = [memberOf(client, "a", 3), memberOf(other, "b", 3), memberOf(client, "c", 3)];
    let entered = 0;
    const entering = [a, b].map((member) =>
      member.enter().then((stay) => {
        entered++;
        return stay;
      }),
    );
    await waitForChildren(client, 2);
    expect(entered).toBe(0);
    const stays = [...(await Promise.all([...entering, c.enter()]))];
    expect(stays.map(({ members }) => [...members].sort())).toEqual([1, 2, 3].map(() => ["a", "b", "c"]));
    const names = await at(client);
    expect(names).toHaveLength(4);
    expect(names.filter((name) => /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(name))).toHaveLength(3);
    expect(names.at(-1)).toBe("ready");
    let left = 0;
    const leaving = [a, b].map((member) =>
      member.leave().then((round) => {
        left++;
        return round;
      }),
    );
    await begunToLeave(client, 2);
    expect(left).toBe(0);
    expect(await Promise.all([...leaving, c.leave()])).toEqual(Array(3).fill(all(3)));
    expect(await at(client)).toEqual([]);
  });

  test("consecutive rounds with the same members do not overlap", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const counts = Array.from({ length: 20 }, () => 0);
    const members = ["a", "b", "c", "d", "e"].map((id, index) => memberOf(index % 2 ? client : other, id, 5));
    await Promise.all(
      members.map(async (member) => {
        for (let round = 0; round < counts.length; round++) {
          await member.enter();
          counts[round] = (counts[round] ?? 0) + 1;
          // No member is in the next round yet, and all members were in the previous one.
          expect(counts[round + 1] ?? 0).toBe(0);
          if (round > 0) expect(counts[round - 1]).toBe(5);
          expect(await member.leave()).toEqual(all(5));
        }
      }),
    );
    expect(await at(client)).toEqual([]);
  });

  test("enter() does not pass on unrelated events or reconnects (Curator GH-1290)", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const states = statesOf(client);
    let passed = false;
    const entering = memberOf(client, "a").enter();
    void entering.then(() => {
      passed = true;
    });
    await waitForChildren(other, 1);
    for (let round = 0; round < 5; round++) {
      await other.set(path, `${round}`);
      serverOf(zookeeper).dropConnections({ sessionId: client.session.id });
      // Count the recorded states, because the client may reconnect between two polls.
      await eventually(() => states.filter((state) => state === "suspended").length === round + 1);
      await client.whenConnected();
    }
    expect(passed).toBe(false);
    // Open the round as a Curator member would.
    await other.create(`${path}/ready`);
    await (await entering).release();
    await waitForChildren(other, 0);
  });

  test("enter() deletes its znode before it rejects with a timeout", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    // With fake timers, a stall of this process does not count towards the timeout.
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"], shouldAdvanceTime: true });
    onTestFinished(() => void vi.useRealTimers());
    expect(await failureOf(memberOf(client, "a", 3).enter({ timeoutMs: 10 }))).toMatchObject({ code: "TIMEOUT" });
    expect(serverOf(zookeeper).leaks().ephemerals).toEqual([]);
    vi.useRealTimers();
  });

  test("a cancelled enter() leaves no znode or watch, and the other members keep waiting", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    expect(await failureOf(memberOf(client, "a", 3).enter({ timeoutMs: 10 }))).toMatchObject({
      code: "TIMEOUT",
      op: "enter",
    });
    const controller = new AbortController();
    const a = memberOf(client, "a", 3);
    const failure = failureOf(a.enter({ signal: controller.signal }));
    await waitForChildren(other, 1);
    const b = memberOf(other, "b", 3).enter();
    await waitForChildren(other, 2);
    controller.abort(new Error("enough"));
    expect(await failure).toMatchObject({ code: "ABORTED", cause: new Error("enough") });
    await waitForChildren(other, 1);
    await eventually(() =>
      serverOf(zookeeper)
        .leaks()
        .watches.every(({ sessionId }) => sessionId === other.session.id),
    );
    const again = a.enter();
    await waitForChildren(other, 2);
    await memberOf(client, "c", 3)
      .enter()
      .then((stay) => stay.release());
    await Promise.all([again, b].map(async (stay) => (await stay).release()));
    await waitForChildren(other, 0);
  });

  test("a member has left even if its leave() times out, including the lowest member", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const members = ["a", "b", "c"].map((id) => memberOf(client, id, 3));
    await Promise.all(members.map((member) => member.enter()));
    const [a, b, c] = members as [DoubleBarrier, DoubleBarrier, DoubleBarrier];
    expect(await failureOf(a.leave({ timeoutMs: 10 }))).toMatchObject({ code: "TIMEOUT", op: "leave" });
    await waitForChildren(other, 3);
    expect(await failureOf(b.leave({ timeoutMs: 10 }))).toMatchObject({ code: "TIMEOUT" });
    await waitForChildren(other, 2);
    expect(await c.leave()).toEqual(all(3));
    expect(await at(other)).toEqual([]);
    expect(await failureOf(a.leave())).toMatchObject({ code: "INVALID_ARGUMENT" });
  });

  test("a member whose session expires inside loses its lease, and the others see it as lost", async ({
    zookeeper,
  }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const a = memberOf(client, "a", 3);
    const others = ["b", "c"].map((id) => memberOf(other, id, 3));
    const [stay] = await Promise.all([a.enter(), ...others.map((member) => member.enter())]);
    const [b, c] = others as [DoubleBarrier, DoubleBarrier];
    const first = b.leave();
    const { id } = client.session;
    serverOf(zookeeper).expireSession(id);
    await eventually(() => stay.signal.aborted);
    expect(stay.signal.reason).toMatchObject({ code: "LEASE_LOST" });
    expect(await failureOf(a.leave())).toMatchObject({ code: "LEASE_LOST" });
    expect(await c.leave()).toEqual({ members: 3, lost: ["a"], unknown: [] });
    expect(await first).toEqual({ members: 3, lost: ["a"], unknown: [] });
    expect(await at(other)).toEqual([]);
    // The lost member can enter again.
    const next = await Promise.all([a, b, c].map((member) => member.enter()));
    for (const { release } of next) expect(release).toBeTypeOf("function");
    expect(await Promise.all([a, b, c].map((member) => member.leave()))).toEqual(Array(3).fill(all(3)));
  });

  test("a member whose znode is deleted loses its lease, and the others see it as lost", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const [a, b] = [memberOf(client, "a"), memberOf(client, "b")];
    const [stay] = await Promise.all([a.enter(), b.enter()]);
    await client.delete((stay as unknown as { readonly path: string }).path);
    await eventually(() => stay.signal.aborted);
    expect(await failureOf(a.leave())).toMatchObject({ code: "LEASE_LOST", reason: "node-deleted" });
    expect(await b.leave()).toEqual({ members: 2, lost: ["a"], unknown: [] });
  });

  test("enter() counts the member once if its session expires while it waits", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const a = memberOf(client, "a");
    const entering = a.enter();
    await waitForChildren(other, 1);
    const [before] = await at(other);
    serverOf(zookeeper).expireSession(client.session.id);
    await eventually(async () => {
      const [now] = await at(other);
      return now !== undefined && now !== before;
    });
    const b = memberOf(other, "b");
    await Promise.all([entering, b.enter()]);
    expect(await Promise.all([a.leave(), b.leave()])).toEqual(Array(2).fill(all(2)));
  });

  test("leave() succeeds if the session expires while it waits for the others", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const [a, b, c] = [memberOf(client, "a", 3), memberOf(client, "b", 3), memberOf(other, "c", 3)];
    await Promise.all([a.enter(), b.enter(), c.enter()]);
    const leaving = [a.leave(), b.leave()];
    await begunToLeave(other, 2);
    serverOf(zookeeper).expireSession(client.session.id);
    expect(await c.leave()).toEqual(all(3));
    expect(await Promise.all(leaving)).toEqual(Array(2).fill(all(3)));
  });

  test("enter() deletes the ready znode of a crashed round and waits for a full new round", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using crashing = await zookeeper.connect();
    await Promise.all(["a", "b"].map((id) => memberOf(crashing, id).enter()));
    await crashing.close();
    await eventually(async () => (await at(client)).join() === "ready");
    const c = memberOf(client, "c");
    let passed = false;
    const entering = c.enter();
    void entering.then(() => {
      passed = true;
    });
    await eventually(async () => {
      const names = await at(client);
      return names.length === 1 && names[0] !== "ready";
    });
    expect(passed).toBe(false);
    const d = memberOf(client, "d");
    await Promise.all([entering, d.enter()]);
    expect(await Promise.all([c.leave(), d.leave()])).toEqual(Array(2).fill(all(2)));
  });

  test("enter() does not pass on a ready znode left by a crashed Curator round", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await client.create(`${path}/ready`, "10.0.0.1", { parents: true });
    const a = memberOf(client, "a");
    let passed = false;
    const entering = a.enter();
    void entering.then(() => {
      passed = true;
    });
    await eventually(async () => !(await at(client)).includes("ready"));
    await waitForChildren(client, 1);
    expect(passed).toBe(false);
    const b = memberOf(client, "b");
    await Promise.all([entering, b.enter()]);
    expect(await Promise.all([a.leave(), b.leave()])).toEqual(Array(2).fill(all(2)));
  });

  test("an extra member joins a running round, but waits for the next if the round is ending", async ({
    zookeeper,
  }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const [a, b, c, d] = ["a", "b", "c", "d"].map((id) => memberOf(client, id)) as [
      DoubleBarrier,
      DoubleBarrier,
      DoubleBarrier,
      DoubleBarrier,
    ];
    await Promise.all([a.enter(), b.enter()]);
    const more = await c.enter();
    expect([...more.members].sort()).toEqual(["a", "b", "c"]);
    const first = a.leave();
    await begunToLeave(other, 1);
    let passed = false;
    const late = d.enter();
    void late.then(() => {
      passed = true;
    });
    const rest = [b.leave()];
    await begunToLeave(other, 2);
    expect(passed).toBe(false);
    expect(await Promise.all([first, ...rest, c.leave()])).toEqual(Array(3).fill(all(3)));
    await waitForChildren(other, 1);
    expect(passed).toBe(false);
    await Promise.all([late, a.enter()]);
    expect(await Promise.all([a.leave(), d.leave()])).toEqual(Array(2).fill(all(2)));
  });

  test("enter() deletes its znode from a session that the client gave up but the server still keeps", async ({
    zookeeper,
  }) => {
    await using client = await zookeeper.connect({ sessionTimeoutMs: 2_000 });
    await using other = await zookeeper.connect({ sessionTimeoutMs: 30_000 });
    let passed = false;
    const entering = memberOf(client, "a", 3).enter();
    void entering.then(() => {
      passed = true;
    });
    await waitForChildren(other, 1);
    const [before] = await at(other);
    const { id } = client.session;
    const server = serverOf(zookeeper);
    server.freeze();
    await eventually(() => client.session.signal.aborted);
    server.thaw();
    await eventually(() => client.state === "connected" && client.session.id !== id);
    const b = memberOf(other, "b", 3).enter();
    await eventually(async () => {
      const names = await at(other);
      return names.length === 2 && !names.includes(before as string);
    });
    expect(passed).toBe(false);
    const stays = await Promise.all([entering, b, memberOf(other, "c", 3).enter()]);
    await Promise.all(stays.map((stay) => stay.release()));
    await waitForChildren(other, 0);
  });

  test("leave() rejects with LEASE_LOST if the session expires before it has recorded that it is leaving", async ({
    zookeeper,
  }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    for (const ended of [true, false]) {
      const [a, b] = [memberOf(client, "a"), memberOf(other, "b")];
      await Promise.all([a.enter(), b.enter()]);
      const server = serverOf(zookeeper);
      const { id } = client.session;
      const drop = server.failNext({ when: "before", op: "multi" });
      const otherRound = drop.settled.then(async () => {
        server.expireSession(id);
        return ended ? b.leave() : undefined;
      });
      expect(await failureOf(a.leave())).toMatchObject({ code: "LEASE_LOST", reason: "session-ended" });
      expect((await otherRound) ?? (await b.leave())).toEqual({ members: 2, lost: ["a"], unknown: [] });
    }
  });

  test("a waiting enter() rejects with COUNT_MISMATCH if the round opens with a different size", async ({
    zookeeper,
  }) => {
    await using client = await zookeeper.connect();
    const c = failureOf(memberOf(client, "c", 3).enter());
    await waitForChildren(client, 1);
    const stay = await memberOf(client, "a").enter();
    expect(await c).toMatchObject({ code: "COUNT_MISMATCH", path });
    await waitForChildren(client, 2);
    await stay.release();
    await waitForChildren(client, 0);
  });

  test("enter() rejects with COUNT_MISMATCH if a running round has a different size", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const [a, b] = [memberOf(client, "a"), memberOf(client, "b")];
    await Promise.all([a.enter(), b.enter()]);
    expect(await failureOf(memberOf(client, "c", 3).enter())).toMatchObject({ code: "COUNT_MISMATCH", path });
    expect(await Promise.all([a.leave(), b.leave()])).toEqual(Array(2).fill(all(2)));
  });

  test("disposing of the lease leaves without waiting, and the member is not lost", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const b = memberOf(client, "b");
    {
      await using stay = (await Promise.all([memberOf(client, "a").enter(), b.enter()]))[0];
      stay.assertHeld();
      await stay.transaction().create(`${path}-written`).commit();
    }
    expect(await b.leave()).toEqual(all(2));
    expect(await at(client)).toEqual([]);
  });

  test("enter() rejects while the member is inside, and leave() while it is not", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const a = memberOf(client, "a", 1);
    const stay = await a.enter();
    expect(await failureOf(a.enter())).toMatchObject({ code: "INVALID_ARGUMENT" });
    await stay.release();
    await a.enter();
    expect(await a.leave()).toEqual(all(1));
    expect(await failureOf(a.leave())).toMatchObject({ code: "INVALID_ARGUMENT" });
  });

  test("the constructor rejects an invalid path, members or id", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const invalid = expect.objectContaining({ code: "INVALID_ARGUMENT" });
    for (const members of [0, 1.5, Number.NaN, 501]) {
      expect(() => new DoubleBarrier(client, path, { members })).toThrow(invalid);
    }
    expect(() => new DoubleBarrier(client, "gate", { members: 1 })).toThrow(invalid);
    expect(() => new DoubleBarrier(client, path, { members: 1, id: "" })).toThrow(invalid);
  });
});

test("leave() leaves the barrier if its signal has already aborted", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  const member = new DoubleBarrier(client, "/aborted-leave", { members: 1 });
  const stay = await member.enter();
  await expect(member.leave({ signal: AbortSignal.abort() })).rejects.toMatchObject({ code: "ABORTED" });
  await stay.release();
  await eventually(async () => (await client.children(member.path)).length === 0);
});

test("leave() with an aborted signal is a normal departure, even if the client closes next", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  await using other = await zookeeper.connect();
  const [a, b] = [memberOf(client, "a"), memberOf(other, "b")];
  await Promise.all([a.enter(), b.enter()]);
  await expect(a.leave({ signal: AbortSignal.abort() }).finally(() => void client.close())).rejects.toMatchObject({
    code: "ABORTED",
  });
  expect(await b.leave()).toEqual(all(2));
});
