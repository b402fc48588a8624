import { readdirSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { type Method, publicCalls, recipePackages } from "../support/recipes/public-calls.ts";
import { scenarios } from "./scenarios/index.ts";
import { runCase } from "./support/run-case.ts";

const otherPackages = [
  "core",
  "document",
  "inspector",
  "kerberos",
  "native",
  "nestjs",
  "otel",
  "protocol",
  "quorate",
  "testing",
];

/** Functions and methods that need no scenario, by reason. */
const exempt = {
  sendsNoRequest: [
    /^(decode\w+|contenderOf|runAsOwner|pendingLimit|codecNamed|entryWithEnabled|drainRecordWith|countRemovedItems|jobIdOf|parseItemName|firstPendingRun|nextRuns|runCoordinator)$/,
    /^(leastLoaded|random|roundRobin|sticky|weighted|resolve|dubboWeight|reportedInstance)$/,
    /\.(on|off|states|assertHeld|toJSON|transaction)$/,
    /^(ConfigCollection\.(get|keys)|Schedule\.next|Service\.(pick|report|run|resolve))$/,
  ],
  isNotPublic: [
    /^(instanceReader|ServiceRegistry\.hasDiscovered)$/,
    /^(Mutex|MultiLock|Semaphore)\.(take|explainTimeout)$/,
    /^((Dubbo)?Registration\.open|LeasedItem\.(ackFinished|deliver|deadLetterInvalid|settle|holdOf|isOpen|timeOut))$/,
  ],
  isReExportedFromCore: [/^Client\./],
};

afterEach(() => {
  vi.restoreAllMocks();
});

test("each package is either swept or known to have no recipe", () => {
  const packages = readdirSync(join(import.meta.dirname, "../../packages"));
  expect(packages.toSorted()).toEqual([...Object.keys(recipePackages), ...otherPackages].toSorted());
});

test("a scenario calls each public function and method of each recipe on the client under test", async () => {
  const patterns = Object.values(exempt).flat();
  const calls = [...publicCalls()].filter(({ name }) => !patterns.some((pattern) => pattern.test(name)));
  const missing = new Set(calls.map(({ name }) => name));
  let isUnderTest = false;
  for (const { name, owner, key } of calls) {
    const methods = owner as Record<string, Method>;
    const original = methods[key] as Method;
    if (vi.isMockFunction(original)) continue;
    vi.spyOn(methods, key).mockImplementation(function (this: object | undefined, ...args) {
      // Several recipes inherit one method.
      if (isUnderTest) missing.delete(name.includes(".") && owner !== this ? `${this?.constructor.name}.${key}` : name);
      return original.apply(this, args);
    });
  }
  const invoke = <T>(call: () => T): T => {
    isUnderTest = true;
    try {
      return call();
    } finally {
      isUnderTest = false;
    }
  };
  for (const scenario of scenarios) await runCase({ scenario, variant: "default", invoke });
  expect([...missing]).toEqual([]);
});
