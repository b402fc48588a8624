import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { check, type RuleName } from "./checker/check.ts";
import { type RoundOptions, runRound } from "./harness/round.ts";
import type { ContenderFault } from "./schedule/faults.ts";
import { aimedAt } from "./schedule/schedule.ts";
import type { Implementation } from "./worker/settings.ts";

let ensemble: ZooKeeperEnsemble;
let directory: string;
let seed = 0;

beforeAll(async () => {
  ensemble = await startEnsemble();
  directory = await mkdtemp(join(tmpdir(), "quorate-chaos-"));
});

afterAll(async () => {
  await ensemble?.close();
  if (directory !== undefined) await rm(directory, { recursive: true, force: true });
});

/**
 * Runs three processes with long holds, injects these faults into the mutex holder, and returns the violations by rule.
 */
async function findings(
  options: Pick<RoundOptions, "recipes" | "minimums" | "until">,
  faults: readonly ContenderFault[],
): Promise<Readonly<Partial<Record<RuleName, readonly string[]>>>> {
  seed++;
  const schedule = { members: [], contenders: faults.length === 0 ? [] : [aimedAt("mutex", faults, seed)] };
  const common = {
    ensemble,
    seed,
    schedule,
    faultMs: 0,
    processes: 3,
    longHolds: 1,
    directory: join(directory, `${seed}`),
  };
  const { history, lacking } = await runRound({ ...common, ...options });
  expect(lacking).toEqual([]);
  const found: Partial<Record<RuleName, string[]>> = {};
  for (const { rule, message } of check(history)) found[rule] = [...(found[rule] ?? []), message];
  // Even a broken lock must terminate cleanly, so that the checker finds the planted bug and not an unrelated one.
  expect(found.termination).toBeUndefined();
  return found;
}

/** Runs the mutex with this implementation until each fault has occurred `times` times. */
function mutexAs(
  implementation: Implementation,
  faults: readonly ContenderFault[],
  times = 1,
): ReturnType<typeof findings> {
  const minimums = { faults: Object.fromEntries(faults.map((fault) => [fault, times])) };
  return findings({ recipes: { mutex: implementation }, minimums }, faults);
}

describe("when holders lose their sessions, the checker", () => {
  test("finds no violation in the real mutex", async () => {
    expect(await mutexAs("quorate", ["early-loss", "freeze", "expire", "evict"])).toEqual({});
  });

  test("detects a lock that does not check the owner of its znode", async () => {
    // The bug shows only if the holder finds its old znode before the servers remove it, so a fault can miss it.
    const [overlap, sameToken] = [/^mutex: held concurrently at zxid /, / has the token of /];
    // An overlap by the clock alone is not enough for the assertions below.
    const until: RoundOptions["until"] = (history) => {
      const messages = check(history).map(({ message }) => message);
      return [overlap, sameToken].every((pattern) => messages.some((message) => pattern.test(message)));
    };
    const found = await findings({ recipes: { mutex: "no-ownership-check" }, minimums: {}, until }, ["early-loss"]);
    expect(found.exclusion).toContainEqual(expect.stringMatching(overlap));
    expect(found.tokens).toContainEqual(expect.stringMatching(sameToken));
  });

  test("detects a lock that neither notifies its holder nor fences writes", async () => {
    const found = await mutexAs("no-notification", ["freeze", "expire"], 2);
    expect(found.exclusion).toContainEqual(expect.stringMatching(/^mutex: held concurrently at zxid /));
    expect(found.fencing).toContainEqual(expect.stringMatching(/^mutex: after zxid .* a write of /));
  });

  test("detects a lock that notifies its holder but does not fence writes", async () => {
    const found = await mutexAs("no-fence", ["evict"], 5);
    expect(found.exclusion).toBeUndefined();
    expect(found.fencing).toContainEqual(expect.stringMatching(/^mutex: a write of .* was applied .* its znode gone/));
  });
});

test("the checker detects every recipe that grants itself to all contenders concurrently", async () => {
  const recipes = {
    mutex: "no-waiting",
    "read-write": "no-waiting",
    semaphore: "no-waiting",
    latch: "no-waiting",
  } as const;
  const found = await findings({ recipes, minimums: { holdsEach: 8 } }, []);
  for (const recipe of Object.keys(recipes)) {
    for (const axis of ["zxid", "clock"]) {
      expect(found.exclusion).toContainEqual(expect.stringContaining(`${recipe}: held concurrently at ${axis} `));
    }
    expect(found.fencing).toContainEqual(expect.stringContaining(`${recipe}: after zxid `));
  }
});
