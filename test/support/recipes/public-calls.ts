import * as config from "@quorate/config";
import * as leader from "@quorate/leader";
import * as liveness from "@quorate/liveness";
import * as lock from "@quorate/lock";
import * as registry from "@quorate/registry";
import * as dubbo from "@quorate/registry/dubbo";
import * as schedule from "@quorate/schedule";
import * as shards from "@quorate/shards";
import * as sync from "@quorate/sync";
import { Service } from "../../../packages/registry/src/discovery/service.ts";
import { ServiceNames } from "../../../packages/registry/src/discovery/service-names.ts";
import { DubboRegistration } from "../../../packages/registry/src/dubbo/dubbo-registration.ts";
import { Registration } from "../../../packages/registry/src/registration/registration.ts";
import { FailedItems } from "../../../packages/sync/src/queue/failed-items.ts";
import { LeasedItem } from "../../../packages/sync/src/queue/queue-item.ts";

export const recipePackages = { config, leader, liveness, lock, registry, schedule, shards, sync };

/** Classes that recipes return, and whose types alone are exported. */
const returned = { DubboRegistration, FailedItems, LeasedItem, Registration, Service, ServiceNames };

export type Method = (...args: unknown[]) => unknown;

export interface PublicCall {
  readonly name: string;
  readonly owner: object;
  readonly key: string;
}

/** Every exported function, and every method of an exported class, with the object that owns it. */
export function* publicCalls(otherClasses: object = {}): Generator<PublicCall> {
  for (const exports of [...Object.values(recipePackages), dubbo, returned, otherClasses]) {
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
