import type { Client } from "@quorate/core";
import { expect, it } from "vitest";
import { stat } from "../../../test/support/fake/stat.ts";
import { latchQueue, observeLeader } from "../src/participants.ts";

it("observeLeader() waits until all contenders are read, so it never reports a later one as the leader", async () => {
  const contenders: string[] = [];
  let readOthers = (): void => {};
  const cache = {
    children: () => contenders,
    get: (path: string) => ({ path, data: Buffer.from(path.slice(-1)), stat: stat({ czxid: Number(path.slice(-1)) }) }),
    // As after a new session: one contender has been read, and the others are still pending.
    changes: async function* () {
      contenders.push("latch-0000000002");
      yield {};
      await new Promise(() => {});
    },
    settled: () =>
      new Promise<void>((resolve) => {
        readOthers = () => {
          contenders.push("latch-0000000001");
          resolve();
        };
      }),
    [Symbol.asyncDispose]: async () => {},
  };
  const proclamation = { ...cache, get: () => undefined, changes: async function* () {} };
  const client = { cache: async (_: string, { mode }: { mode: string }) => (mode === "node" ? proclamation : cache) };
  const leaders = observeLeader(client as unknown as Client, latchQueue("/l"), new AbortController().signal);
  expect((await leaders.next()).value).toBeUndefined();
  const next = leaders.next();
  await new Promise((resolve) => setTimeout(resolve));
  readOthers();
  expect((await next).value).toMatchObject({ id: "1", fencingToken: 1n });
});
