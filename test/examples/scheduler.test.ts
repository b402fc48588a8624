import { expect, test } from "vitest";
import { main } from "../../examples/scheduler/src/main.ts";
import { childrenAt } from "../support/lock-queue.ts";
import { ownChroot, printed } from "./support.ts";

test("the scheduler example runs one instance at a time and fails over on shutdown", async () => {
  const { servers, client } = await ownChroot();
  const lines = await printed(main, servers);
  const runs = lines.flatMap((line) => {
    const match = /^(scheduler-\d) runs the task, fencing token (\d+)$/.exec(line);
    return match === null ? [] : [{ id: match[1], token: BigInt(match[2] ?? 0) }];
  });
  const [first] = runs;
  const last = runs.at(-1);
  expect(runs.map(({ id }) => id)).toEqual([...Array(3).fill(first?.id), ...Array(3).fill(last?.id)]);
  expect(last?.id).not.toBe(first?.id);
  expect(last?.token).toBeGreaterThan(first?.token ?? 0n);
  expect(await childrenAt(client, "/leaders/scheduler")).toEqual([]);
});
