import { expect, test } from "vitest";
import { main } from "../../examples/scheduler/src/main.ts";
import { childrenAt } from "../support/lock-queue.ts";
import { ownChroot, printed } from "./support.ts";

test("the leader election example handles each event once and in order when its leader shuts down", async () => {
  const { servers, client } = await ownChroot();
  const lines = await printed(main, servers);
  const events = lines.flatMap((line) => {
    const match = /^(consumer-\d) handles order (\d+), fencing token (\d+)$/.exec(line);
    return match === null ? [] : [{ id: match[1], order: Number(match[2]), token: BigInt(match[3] ?? 0) }];
  });
  expect(events.map(({ order }) => order)).toEqual([1, 2, 3, 4, 5, 6]);
  const [first] = events;
  const last = events.at(-1);
  expect(events.map(({ id }) => id)).toEqual([...Array(3).fill(first?.id), ...Array(3).fill(last?.id)]);
  expect(last?.id).not.toBe(first?.id);
  expect(last?.token).toBeGreaterThan(first?.token ?? 0n);
  expect(await childrenAt(client, "/leaders/feed")).toEqual([]);
});
