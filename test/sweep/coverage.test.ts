import { readdirSync } from "node:fs";
import { join } from "node:path";
import * as config from "@quorate/config";
import * as leader from "@quorate/leader";
import * as liveness from "@quorate/liveness";
import * as lock from "@quorate/lock";
import * as registry from "@quorate/registry";
import * as dubbo from "@quorate/registry/dubbo";
import * as schedule from "@quorate/schedule";
import * as shards from "@quorate/shards";
import * as sync from "@quorate/sync";
import { afterEach, expect, test, vi } from "vitest";
import { Service } from "../../packages/registry/src/discovery/service.ts";
import { ServiceNames } from "../../packages/registry/src/discovery/service-names.ts";
import { DubboRegistration } from "../../packages/registry/src/dubbo/dubbo-registration.ts";
import { Registration } from "../../packages/registry/src/registration/registration.ts";
import { FailedItems } from "../../packages/sync/src/queue/failed-items.ts";
import { LeasedItem } from "../../packages/sync/src/queue/queue-item.ts";
import { scenarios } from "./scenarios/index.ts";
import { runCase } from "./support/run-case.ts";

const recipePackages = { config, leader, liveness, lock, registry, schedule, shards, sync };

const otherPackages = ["core", "inspector", "kerberos", "native", "nestjs", "otel", "protocol", "quorate", "testing"];

/** Classes that recipes return, and whose types alone are exported. */
const returned = { DubboRegistration, FailedItems, LeasedItem, Registration, Service, ServiceNames };

/** Functions and methods that need no scenario, by reason. */
const exempt = {
  sendsNoRequest: [
    /^(decode\w+|contenderOf|runAsOwner|codecNamed|entryWithEnabled|jobIdOf|parseItemName|firstPendingRun|nextRuns|runCoordinator)$/,
    /^(leastLoaded|random|roundRobin|sticky|weighted|resolve|dubboWeight)$/,
    /\.(on|off|states|assertHeld|transaction)$/,
    /^(Schedule\.next|Service\.(pick|report|run|resolve))$/,
  ],
  isNotPublic: [
    /^(Mutex|MultiLock|Semaphore)\.(take|tryTake)$/,
    /^((Dubbo)?Registration\.open|LeasedItem\.(deliver|deadLetterInvalid|failedCall|leaseOf|timeOut))$/,
  ],
  isReExportedFromCore: [/^Client\./],
  isDeprecatedAndOnlyDelegates: [/^(StripedLock\.\w+|FailedItems\.putBack|LeasedItem\.setAside)$/],
};

afterEach(() => {
  vi.restoreAllMocks();
});

type Method = (...args: unknown[]) => unknown;

/** Every exported function, and every method of an exported class, with the object that owns it. */
function* publicCalls(): Generator<{ readonly name: string; readonly owner: object; readonly key: string }> {
  for (const exports of [...Object.values(recipePackages), dubbo, returned]) {
    for (const [key, value] of Object.entries(exports) as [string, Method][]) {
      // An alias has another name than its function.
      if (typeof value !== "function" || value.prototype instanceof Error) continue;
      if (Object.entries(exports).some(([other, same]) => same === value && other !== key && other === value.name))
        continue;
      if (!String(value).startsWith("class")) {
        yield { name: key, owner: exports, key };
        continue;
      }
      const owners: object[] = [value];
      for (let at = value.prototype; at !== Object.prototype; at = Object.getPrototypeOf(at)) owners.push(at);
      for (const owner of owners) {
        for (const [method, member] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
          if (method !== "constructor" && typeof member.value === "function")
            yield { name: `${key}.${method}`, owner, key: method };
        }
      }
    }
  }
}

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
