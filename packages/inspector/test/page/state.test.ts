import { effect } from "@preact/signals";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import {
  apply,
  holdDuration,
  holdRecords,
  holdsSince,
  listOf,
  presentOf,
  recordedSinceMs,
} from "../../src/page/state.ts";
import type { LockItem, Participant, Update } from "../../src/view.ts";

beforeEach(() => {
  vi.useFakeTimers();
  apply({ ...nothing, anew: true });
  vi.runAllTimers();
});

afterEach(() => vi.useRealTimers());

const nothing: Update = {
  atMs: 0,
  connection: "connected",
  complete: true,
  sessions: 0,
  put: [],
  gone: [],
  tenures: [],
};

function participant(id: string): Participant {
  return { path: `/locks/${id}`, id, sinceMs: 1_000, session: "0x1" };
}

function lock(path: string, holder: string): LockItem {
  return { kind: "lock", path, type: "mutex", holders: [participant(holder)], waiting: [] };
}

const shown = (): readonly string[] => listOf("lock").value.map(({ path }) => path);

test("apply() notifies only the subscribers of the changed item", () => {
  apply({ ...nothing, put: [lock("/a-10", "ada"), lock("/a-9", "ada")] });
  expect(shown()).toEqual(["/a-9", "/a-10"]);
  const [nine, ten] = listOf("lock").value;
  const drawn = { list: 0, nine: 0, ten: 0 };
  const stop = [
    effect(() => void (listOf("lock").value, drawn.list++)),
    effect(() => void (nine?.item.value, drawn.nine++)),
    effect(() => void (ten?.item.value, drawn.ten++)),
  ];
  apply({ ...nothing, put: [lock("/a-9", "boris")] });
  expect(drawn).toEqual({ list: 1, nine: 2, ten: 1 });
  for (const one of stop) one();
});

test("a removed item stays listed for a while, so that a lock that reappears does not shift the layout", () => {
  const gone = [{ kind: "lock", path: "/a" }] as const;
  apply({ ...nothing, put: [lock("/a", "ada"), lock("/b", "ada")] });
  apply({ ...nothing, gone });
  expect(shown()).toEqual(["/a", "/b"]);
  expect(presentOf("lock").value).toMatchObject([{ path: "/b" }]);
  apply({ ...nothing, put: [lock("/a", "boris")] });
  vi.runAllTimers();
  expect(presentOf("lock").value).toMatchObject([{ path: "/a", holders: [{ id: "boris" }] }, { path: "/b" }]);
  apply({ ...nothing, gone });
  vi.runAllTimers();
  expect(shown()).toEqual(["/b"]);
  apply({ ...nothing, anew: true, put: [lock("/c", "ada")] });
  vi.runAllTimers();
  expect(shown()).toEqual(["/c"]);
});

test("holdsSince() returns when the holder acquired the lock, not when it started to wait", () => {
  const hold = { id: 1, kind: "lock", path: "/a", party: participant("ada"), fromMs: 5_000 } as const;
  expect(holdsSince(participant("ada"))).toBe(1_000);
  apply({ ...nothing, tenures: [hold] });
  expect(holdsSince(participant("ada"))).toBe(5_000);
  apply({ ...nothing, tenures: [{ ...hold, toMs: 6_000 }] });
  expect(holdsSince(participant("ada"))).toBe(1_000);
});

test("holdDuration() rounds an upper bound up, and a known duration down", () => {
  const ms = 175 * 60_000;
  apply({ ...nothing, loadedMs: 1 });
  expect([holdDuration(0, ms), holdDuration(1, ms), holdDuration(0, 400)]).toEqual(["≤ 3 h", "2 h", "≤ 1 s"]);
});

test.for([
  ["the inspector's start if no hold was dropped", 2, 10, 5],
  ["the oldest retained handover if the inspector has dropped holds", 7, 5_000, 70],
  ["the oldest retained handover if the page has dropped holds", 2, 20_000, 20_020],
] as const)("recordedSinceMs is %s", ([, firstId, length, expected]) => {
  const current = { id: 1, kind: "lock", path: "/a", party: participant("ada"), fromMs: 0 } as const;
  const ended = Array.from({ length }, (_, n) => ({ ...current, id: firstId + n, toMs: 10 * (firstId + n) }));
  apply({ ...nothing, loadedMs: 5, tenures: [current, ...ended] });
  expect(holdRecords.value.get(1)).toBe(current);
  expect(recordedSinceMs.value).toBe(expected);
});

test("a busy lock displaces neither a leadership nor a lost hold from the page, and recordedSinceMs follows the lock", () => {
  const hold = { kind: "lock", path: "/a", party: participant("ada"), fromMs: 0 } as const;
  const leadership = { ...hold, id: 1, kind: "leader", toMs: 10 } as const;
  const lost = { ...hold, id: 2, toMs: 20, end: "lost" } as const;
  const busy = Array.from({ length: 20_001 }, (_, n) => ({ ...hold, id: 3 + n, toMs: 10 * (3 + n) }));
  apply({ ...nothing, tenures: [leadership, lost, ...busy] });
  expect([holdRecords.value.get(1), holdRecords.value.get(2)]).toEqual([leadership, lost]);
  expect(recordedSinceMs.value).toBe(20_030);
});
