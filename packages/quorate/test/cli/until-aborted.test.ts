import { expect, test } from "vitest";
import { untilAborted } from "../../src/cli/interrupt.ts";

test("untilAborted() resolves whether the signal aborts before or after the call", async () => {
  const session = new AbortController();
  const either = (): AbortSignal => AbortSignal.any([session.signal, new AbortController().signal]);
  const waiting = untilAborted(either());
  session.abort();
  await expect(waiting).resolves.toBeUndefined();
  await expect(untilAborted(either())).resolves.toBeUndefined();
});
