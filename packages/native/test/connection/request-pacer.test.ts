import { beforeEach, expect, test } from "vitest";
import { type Backlog, RequestPacer } from "../../src/connection/request-pacer.ts";

let backlog: Backlog;
let pacer: RequestPacer;
let taken: number[];

beforeEach(() => {
  backlog = { requests: 0, bytes: 0 };
  pacer = new RequestPacer(() => backlog);
  taken = [];
});

function enqueue(...steps: readonly number[]): void {
  for (const step of steps) pacer.enqueue(() => taken.push(step));
}

test.each<[string, Backlog]>([
  ["a burst", { requests: 49_999, bytes: 0 }],
  ["large responses", { requests: 1, bytes: 64 * 1024 * 1024 - 1 }],
  ["watch events only", { requests: 0, bytes: 1e9 }],
])("enqueue() submits immediately when the C client lags by %s", (_what, lag) => {
  backlog = lag;
  enqueue(1, 2);
  expect(taken).toEqual([1, 2]);
});

test.each<[string, Backlog]>([
  ["too many responses", { requests: 50_000, bytes: 0 }],
  ["too many bytes", { requests: 1, bytes: 64 * 1024 * 1024 }],
])("enqueue() waits for a C client that lags by %s, and keeps the order", (_what, lag) => {
  backlog = lag;
  enqueue(1, 2);
  pacer.advance();
  expect(taken).toEqual([]);
  backlog = { requests: 1, bytes: 0 };
  enqueue(3);
  expect(taken).toEqual([1, 2, 3]);
});

test("advance() submits only as many requests as the backlog limit allows", () => {
  backlog = { requests: 50_000, bytes: 0 };
  const ask = (): void => {
    taken.push(taken.length);
    backlog = { requests: backlog.requests + 1, bytes: 0 };
  };
  for (let count = 0; count < 3; count++) pacer.enqueue(ask);
  backlog = { requests: 49_999, bytes: 0 };
  pacer.advance();
  expect(taken).toEqual([0]);
});
