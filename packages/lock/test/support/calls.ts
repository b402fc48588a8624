import { expect } from "vitest";
import { flushMicrotasks, trackSettled } from "../../../../test/support/fake/turns.ts";
import { type Contender, serveAll } from "./contender.ts";

/** Serves the contender's requests, and returns the outcome of a call that must have settled by then. */
export async function outcomeOf<T>(contender: Contender, call: Promise<T>): Promise<T> {
  const tracked = trackSettled(call);
  await serveAll(contender);
  expect(tracked.state).not.toBe("pending");
  return call;
}

/** Serves the contender's requests, and tracks a call that must still be waiting then. */
export async function blocked<T>(contender: Contender, call: Promise<T>): Promise<ReturnType<typeof trackSettled<T>>> {
  const tracked = trackSettled(call);
  await serveAll(contender);
  expect(tracked.state).toBe("pending");
  return tracked;
}

/** Serves the contender's requests, and stops before the first one with this op and path prefix. */
export async function serveUntil({ session }: Contender, op: string, path = ""): Promise<void> {
  for (;;) {
    await flushMicrotasks();
    const operation = session.open[0]?.operation;
    if (operation === undefined) expect.fail(`no ${op} was sent`);
    if (operation.op === op && ("path" in operation ? operation.path : "").startsWith(path)) return;
    await session.serve(1);
  }
}
