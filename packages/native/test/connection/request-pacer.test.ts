import { beforeEach, expect, test } from "vitest";
import { type Backlog, RequestPacer } from "../../src/connection/request-pacer.ts";

let backlog: Backlog;
let line: RequestPacer;
let taken: number[];

beforeEach(() => {
  backlog = { requests: 0, bytes: 0 };
  line = new RequestPacer(() => backlog);
  taken = [];
});

function enter(...steps: readonly number[]): void {
  for (const step of steps) line.enqueue(() => taken.push(step));
}

test.each<[string, Backlog]>([
  ["a burst", { requests: 49_999, bytes: 0 }],
  ["large answers", { requests: 1, bytes: 64 * 1024 * 1024 - 1 }],
  ["watch events alone, of whose end nothing tells", { requests: 0, bytes: 1e9 }],
])("a C client behind by %s is asked at once", (_what, behind) => {
  backlog = behind;
  enter(1, 2);
  expect(taken).toEqual([1, 2]);
});

test.each<[string, Backlog]>([
  ["too many answers", { requests: 50_000, bytes: 0 }],
  ["too many bytes", { requests: 1, bytes: 64 * 1024 * 1024 }],
])("a C client behind by %s is asked when it has caught up, in order", (_what, behind) => {
  backlog = behind;
  enter(1, 2);
  line.advance();
  expect(taken).toEqual([]);
  backlog = { requests: 1, bytes: 0 };
  enter(3);
  expect(taken).toEqual([1, 2, 3]);
});

test("no more are let through than there is room for", () => {
  backlog = { requests: 50_000, bytes: 0 };
  const ask = (): void => {
    taken.push(taken.length);
    backlog = { requests: backlog.requests + 1, bytes: 0 };
  };
  for (let count = 0; count < 3; count++) line.enqueue(ask);
  backlog = { requests: 49_999, bytes: 0 };
  line.advance();
  expect(taken).toEqual([0]);
});
