import { expect, test } from "vitest";
import { untilAborted } from "../../src/cli/interrupt.ts";

test("what is over before anybody waits for it, as a session may be, is not waited for", async () => {
  const session = new AbortController();
  const either = (): AbortSignal => AbortSignal.any([session.signal, new AbortController().signal]);
  const waiting = untilAborted(either());
  session.abort();
  await expect(waiting).resolves.toBeUndefined();
  await expect(untilAborted(either())).resolves.toBeUndefined();
});
