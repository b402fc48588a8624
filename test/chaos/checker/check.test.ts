import { describe, expect, test } from "vitest";
import type { Contender, History, Hold } from "../history/history.ts";
import { coverageOf, lacking } from "../report/coverage.ts";
import { check } from "./check.ts";
import { historyWith, type SyntheticHold } from "./histories.ts";

function found(history: History): string[] {
  return check(history).map(({ rule, message }) => `${rule}: ${message}`);
}

function mutex(token: number, alive: readonly number[], more: Partial<SyntheticHold> = {}): SyntheticHold {
  return { recipe: "mutex", token, alive, ...more };
}

/** Returns a copy of the history with changes to one contender and its only hold. */
function changed(history: History, index: number, hold: Partial<Hold>, contender: Partial<Contender> = {}): History {
  const contenders = history.contenders.map((one, at) =>
    at === index ? { ...one, holds: one.holds.map((held) => ({ ...held, ...hold })), ...contender } : one,
  );
  return { ...history, contenders };
}

const fine = historyWith([mutex(10, [11, 15], { written: [12] }), mutex(13, [17, 19], { written: [18] })]);

test("check() finds no violation in a correct history", () => {
  expect(found(fine)).toEqual([]);
});

describe("exclusion", () => {
  const bothAxes = (recipe: string): unknown => [
    expect.stringMatching(`^exclusion: ${recipe}: held concurrently at zxid .* p1/1 .* and p2/1 `),
    expect.stringMatching(`^exclusion: ${recipe}: held concurrently at clock .* p1/1 .* and p2/1 `),
  ];

  test.each(["mutex", "latch"] as const)("reports two concurrent holders of a %s", (recipe) => {
    const history = historyWith([
      { recipe, token: 10, alive: [11, 17] },
      { recipe, token: 13, alive: [16, 19] },
    ]);
    expect(found(history)).toEqual(bothAxes(recipe));
  });

  test("reports nested holds and three concurrent holders", () => {
    const history = historyWith([mutex(10, [11, 40]), mutex(13, [20, 22]), mutex(14, [21, 30])]);
    expect(found(history).filter((message) => message.includes("zxid 21"))).toEqual([
      expect.stringMatching(/p1\/1 .* and p2\/1 .* and p3\/1 /),
    ]);
  });

  test("reports an overlap that only the clock shows, between two known zxids", () => {
    const history = changed(fine, 0, {
      alive: [
        { at: 11_000, zxid: 11n },
        { at: 17_500, zxid: undefined },
      ],
    });
    expect(found(history)).toEqual([expect.stringMatching(/^exclusion: mutex: held concurrently at clock 17000/)]);
  });

  test("reports an overlap that only the zxids show", () => {
    const history = changed(fine, 0, {
      alive: [
        { at: 11_000, zxid: 11n },
        { at: 12_000, zxid: 18n },
      ],
    });
    expect(found(history)).toContainEqual(expect.stringMatching(/^exclusion: mutex: held concurrently at zxid 17/));
  });

  test("allows concurrent readers", () => {
    const reader = { recipe: "read-write", isShared: true } as const;
    expect(
      found(
        historyWith([
          { ...reader, token: 10, alive: [12, 20] },
          { ...reader, token: 11, alive: [13, 19] },
        ]),
      ),
    ).toEqual([]);
  });

  test.each([
    ["a reader and a writer", true, false],
    ["a writer and a reader", false, true],
    ["two writers", false, false],
  ])("reports an overlap of %s", (_, first, second) => {
    const history = historyWith([
      { recipe: "read-write", isShared: first, token: 10, alive: [12, 20] },
      { recipe: "read-write", isShared: second, token: 11, alive: [13, 19] },
    ]);
    expect(found(history)).toEqual(bothAxes("read-write"));
  });

  test("allows a semaphore's holders up to its limit, and reports one permit more", () => {
    const holder = (token: number, permits: number, from: number, to: number): SyntheticHold => {
      return { recipe: "semaphore", token, permits, alive: [from, to] };
    };
    expect(found(historyWith([holder(10, 2, 12, 20), holder(11, 1, 13, 19), holder(12, 2, 21, 22)]))).toEqual([]);
    expect(found(historyWith([holder(10, 2, 12, 20), holder(11, 2, 13, 19)]))).toEqual(bothAxes("semaphore"));
  });

  test("ignores an overlap just after an eviction, but reports a holder that never notices the eviction", () => {
    const evictions = [{ recipe: "mutex", token: 10n, zxid: 14n, at: 13_500 }] as const;
    const history = historyWith([mutex(10, [11, 17]), mutex(13, [16, 19])], { evictions });
    expect(found(history)).toEqual([]);
    const unaware = changed(history, 0, { alive: [{ at: 20_000_000, zxid: undefined }] });
    expect(found(unaware)).toEqual(["termination: p1/1: still held the mutex long after its znode was deleted"]);
  });
});

describe("tokens", () => {
  test("reports a token that is lower than the previous holder's", () => {
    expect(found(historyWith([mutex(14, [15, 16]), mutex(13, [17, 19])]))).toEqual([
      expect.stringMatching(/^tokens: mutex: by zxid p2\/1 .* came after p1\/1 /),
      expect.stringMatching(/^tokens: mutex: by clock p2\/1 .* came after p1\/1 /),
    ]);
  });

  test("reports a duplicate token", () => {
    expect(found(historyWith([mutex(10, [11, 12]), mutex(10, [17, 19])]))).toContain(
      "tokens: mutex: p2/1 (token 10) has the token of p1/1",
    );
    const holder = { recipe: "semaphore", token: 10 } as const;
    expect(
      found(
        historyWith([
          { ...holder, alive: [11] },
          { ...holder, alive: [12] },
        ]),
      ),
    ).toHaveLength(1);
  });

  test("allows readers' tokens in any order, but not out of order with a writer's", () => {
    const reader = { recipe: "read-write", isShared: true } as const;
    expect(
      found(
        historyWith([
          { ...reader, token: 11, alive: [12] },
          { ...reader, token: 10, alive: [13] },
        ]),
      ),
    ).toEqual([]);
    const writer = { recipe: "read-write", token: 11, alive: [12] } as const;
    expect(found(historyWith([writer, { ...reader, token: 10, alive: [13] }]))).toHaveLength(2);
    expect(
      found(
        historyWith([
          { ...reader, token: 11, alive: [12] },
          { ...writer, token: 10, alive: [13] },
        ]),
      ),
    ).toHaveLength(2);
  });

  test("reports a hold that precedes the creation of its znode", () => {
    expect(found(historyWith([mutex(14, [12, 16])]))).toEqual([
      "tokens: mutex: p1/1 (token 14) held at zxid 12, before its token",
    ]);
  });
});

describe("fencing", () => {
  test("reports a write that was applied after the next holder acquired the lock", () => {
    const history = historyWith([mutex(10, [11], { written: [18] }), mutex(13, [17, 19])]);
    expect(found(history)).toEqual([
      expect.stringMatching(/^fencing: mutex: after zxid 17, when p2\/1 .* held, a write of p1\/1 /),
    ]);
  });

  test("reports a write that was applied after the next holder's write, even without liveness records", () => {
    const history = historyWith([mutex(10, [], { written: [11, 18] }), mutex(13, [], { written: [17] })]);
    expect(found(history)).toHaveLength(1);
  });

  test("reports a reader's write after the next writer's, and a write beyond a semaphore's limit", () => {
    const writer = { recipe: "read-write", token: 13, written: [17, 20] } as const;
    expect(
      found(historyWith([{ recipe: "read-write", isShared: true, token: 10, written: [11, 18] }, writer])),
    ).toHaveLength(1);
    const holder = (token: number, written: readonly number[]): SyntheticHold => ({
      recipe: "semaphore",
      permits: 2,
      token,
      written,
    });
    expect(found(historyWith([holder(10, [11, 18]), holder(13, [17, 20])]))).toHaveLength(1);
  });

  test("reports a write that was applied after an eviction", () => {
    const evictions = [{ recipe: "mutex", token: 10n, zxid: 14n, at: 13_500 }] as const;
    expect(found(historyWith([mutex(10, [11], { written: [12, 15] })], { evictions }))).toEqual([
      "fencing: mutex: a write of p1/1 (token 10) was applied at zxid 15, its znode gone since 14",
    ]);
  });
});

describe("freshness", () => {
  const predecessor = { token: 10, alive: [11, 15], written: [12, 14] };
  const successor = { token: 13, alive: [17, 19], written: [18], readZxid: 12n };
  const stale = historyWith([
    { recipe: "mutex", ...predecessor },
    { recipe: "mutex", ...successor },
  ]);

  test.each(["mutex", "latch"] as const)(
    "reports a holder of a %s that misses its predecessor's last write",
    (recipe) => {
      expect(
        found(
          historyWith([
            { recipe, ...predecessor },
            { recipe, ...successor },
          ]),
        ),
      ).toEqual([
        `freshness: ${recipe}: p2/1 (token 13) read the data of zxid 12, and missed a write of p1/1 (token 10)`,
      ]);
    },
  );

  test("accepts reads that miss only the writes of the holder and its successors", () => {
    expect(found(changed(changed(stale, 0, { readZxid: 1n }), 1, { readZxid: 14n }))).toEqual([]);
  });

  test("accepts a hold that has no read under a valid lease", () => {
    expect(found(changed(stale, 1, { readZxid: undefined }))).toEqual([]);
  });

  test.each([12n, 14n])("accepts a read of zxid %s if the write at zxid 14 has an unknown outcome", (readZxid) => {
    const writes = [
      { number: 1, outcome: "applied", zxid: 12n, version: 1 },
      { number: 2, outcome: "unknown" },
    ] as const;
    expect(found(changed(changed(stale, 0, { writes }), 1, { readZxid }))).toEqual([]);
  });

  test.each([
    ["accepts", "reader", "reader"],
    ["reports", "reader", "writer"],
    ["reports", "writer", "reader"],
  ])("%s a %s that misses the write of an earlier %s", (result, second, first) => {
    const history = historyWith([
      { recipe: "read-write", ...predecessor, isShared: first === "reader" },
      { recipe: "read-write", ...successor, isShared: second === "reader" },
    ]);
    expect(check(history).map(({ rule }) => rule)).toEqual(result === "reports" ? ["freshness"] : []);
  });

  test.each([
    ["accepts", 1],
    ["reports", 2],
  ])("%s a holder of %i of 3 permits that misses the writes of two predecessors", (result, permits) => {
    const history = historyWith([
      { recipe: "semaphore", token: 8, alive: [9], written: [16] },
      { recipe: "semaphore", ...predecessor },
      { recipe: "semaphore", ...successor, permits },
    ]);
    expect(check(history).map(({ rule }) => rule)).toEqual(result === "reports" ? ["freshness"] : []);
  });

  test("lacking() reports a round until a holder reads a write that was applied while it waited", () => {
    const unmet = (history: History) => lacking(coverageOf(history, {}), { readsEach: 1, handoversEach: 1 });
    const noHandover = "reads after a handover of the mutex: 0 of 1";
    expect(unmet(changed(stale, 1, { readZxid: undefined }))).toEqual(["reads under the mutex: 0 of 1", noHandover]);
    expect(unmet(changed(fine, 1, { readZxid: 12n }))).toEqual([noHandover]);
    expect(unmet(changed(stale, 1, { readZxid: 14n }))).toEqual([]);
  });
});

describe("durability", () => {
  test("reports a rejected write that was applied", () => {
    expect(found(changed(fine, 0, { writes: [{ number: 1, outcome: "rejected", code: "LEASE_LOST" }] }))).toEqual([
      "durability: mutex: write 1 of p1/1 at zxid 12 was rejected (LEASE_LOST)",
    ]);
  });

  test("allows a write with an unknown outcome to be present or absent", () => {
    expect(
      found(
        changed(fine, 0, {
          writes: [
            { number: 1, outcome: "unknown" },
            { number: 2, outcome: "unknown" },
          ],
        }),
      ),
    ).toEqual([]);
  });

  test("reports an acknowledged write that is missing or has a different zxid or version", () => {
    const write = { number: 1, outcome: "applied", version: 1 } as const;
    expect(
      found(
        changed(fine, 0, {
          writes: [
            { ...write, zxid: 12n },
            { ...write, number: 2, version: 3, zxid: 14n },
          ],
        }),
      ),
    ).toEqual([
      "durability: mutex: write 2 of p1/1 was acknowledged with zxid 14, version 3; the servers have nothing",
    ]);
    expect(found(changed(fine, 0, { writes: [{ ...write, zxid: 13n }] }))).toHaveLength(1);
    expect(found(changed(fine, 0, { writes: [{ ...write, version: 7, zxid: 12n }] }))).toHaveLength(1);
  });

  test("reports a lost write when two writes are acknowledged with the same version", () => {
    const writes = [{ number: 1, outcome: "applied", version: 1, zxid: 18n }] as const;
    expect(found(changed(fine, 1, { writes }))).toContainEqual(
      expect.stringMatching(
        /^durability: mutex: the servers lost a write: write 1 of p2\/1 .* version 1; write 1 of p1\/1 /,
      ),
    );
  });

  test("reports an entry that is missing, unknown, duplicated or has the wrong token", () => {
    const [register] = fine.registers;
    const [first, second] = register?.entries ?? [];
    if (register === undefined || first === undefined || second === undefined) throw new Error("no register");
    const withRegister = (change: Partial<typeof register>): string[] => {
      return found({ ...fine, registers: [{ ...register, ...change }] });
    };
    expect(withRegister({ version: 3 })).toEqual(["durability: mutex: written 3 times, 2 entries"]);
    expect(withRegister({ entries: [first, { ...second, write: 7 }] })).toContain(
      "durability: mutex: no writer logged write 7 of p2/1 at zxid 18",
    );
    expect(withRegister({ entries: [first, { ...second, token: 1n }] })).toEqual([
      "durability: mutex: write 1 of p2/1 at zxid 18 has the token 1",
    ]);
    expect(withRegister({ version: 3, entries: [first, second, { ...second, zxid: 19n }] })).toContain(
      "durability: mutex: write 1 of p2/1 at zxid 19 was applied twice",
    );
  });
});

describe("termination", () => {
  const withContender = (change: Partial<Contender>): string[] => found(changed(fine, 0, {}, change));

  test("reports a wait that never ended", () => {
    const wait = { id: "p1/2", recipe: "mutex", asked: "try", at: 5, outcome: undefined } as const;
    expect(withContender({ waits: [wait] })).toEqual([
      "termination: p1/2: waited for the mutex (try) and the wait never ended",
    ]);
  });

  test("reports a release that never ended", () => {
    expect(found(changed(fine, 0, { releasedAt: undefined }))).toEqual([
      "termination: p1/1: the release of the mutex never ended",
    ]);
  });

  test("ignores the unfinished calls of a killed process", () => {
    const change = { ending: { kind: "killed" }, didShutDown: false, finishingAt: undefined } as const;
    expect(found(changed(fine, 0, { releasedAt: undefined }, change))).toEqual([]);
  });

  test("reports a process that hung, exited with an error or logged a failure", () => {
    expect(withContender({ ending: { kind: "hung" }, didShutDown: false })).toEqual([
      "termination: p1: did not exit",
      "termination: p1: did not shut down cleanly",
    ]);
    expect(withContender({ ending: { kind: "exited", status: 1, stderr: "oh" } })).toEqual([
      "termination: p1: ended with status 1: oh",
    ]);
    expect(withContender({ failures: ["oh"] })).toEqual(["termination: p1: oh"]);
  });

  test("reports a process that never acquired a recipe after the faults", () => {
    expect(withContender({ finishingAt: 2 })).toEqual([
      "termination: p1: never acquired the mutex after the faults were over",
    ]);
    expect(withContender({ recipes: ["mutex", "latch"] })).toEqual([
      "termination: p1: never acquired the latch after the faults were over",
    ]);
  });

  test("reports a session that is left in ZooKeeper", () => {
    expect(found({ ...fine, left: ["session 0x1"] })).toEqual(["termination: left in ZooKeeper: session 0x1"]);
  });
});
