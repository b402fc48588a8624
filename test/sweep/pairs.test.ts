import { expect, test } from "vitest";
import { scenarios } from "./scenarios/index.ts";
import { runCase } from "./support/run-case.ts";

// Pairs of faults that the default sample does not contain.

test("a mutex with a lock delay deletes its revived znode if the response to its release was lost", async () => {
  const scenario = scenarios.find(({ name }) => name === "Mutex with a lock delay") ?? expect.unreachable();
  const injections = [
    { name: "restore", at: 7 },
    { name: "response-lost", at: 8 },
  ] as const;
  const { requests, violations } = await runCase({ scenario, variant: "default", injections });
  expect(requests[7]).toMatchObject({ op: "multi", operations: [{ op: "delete" }, { op: "delete" }] });
  expect(violations).toEqual([]);
});
