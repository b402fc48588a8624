import { types } from "node:util";
import { resultInJson } from "../../value/with-json.ts";
import type { Lease } from "./lease.ts";
import { findState, LeaseState, stateKey } from "./lease-state.ts";

/**
 * The base of every lease that Quorate creates. Public classes extend it, so it declares only what applications may
 * use. Recipes reach the rest with `stateOf()`.
 */
export abstract class BaseLease {
  readonly #state: LeaseState;

  static {
    // A member would appear in the declarations, and a spread would copy a field.
    Object.defineProperty(BaseLease.prototype, stateKey, {
      get(this: BaseLease): LeaseState {
        return this.#state;
      },
    });
  }

  /** @param wrapped for a view, the lease whose signal it shares */
  constructor(wrapped?: Lease) {
    this.#state = new LeaseState(wrapped);
    exposeGetter(this, "signal");
  }

  /** Aborts when the lease is lost, or its holder must stop. */
  get signal(): AbortSignal {
    this.#state.markSignalRead();
    return this.#state.signal;
  }

  /** For logs. The token is a string, bytes appear as in a recipe's result, and promises are omitted. */
  toJSON(): object {
    const json: Record<string, unknown> = {};
    for (const key of Object.keys(this)) {
      // A log must not create the signal, or make a passed deadline final.
      if (key === "signal" || key === "validUntil") continue;
      const value: unknown = Reflect.get(this, key);
      if (types.isPromise(value)) continue;
      if (key === "fencingToken") json[key] = String(value);
      else if (key === "fencingTokens" && value instanceof Map) {
        json[key] = Object.fromEntries(Array.from(value, ([path, token]) => [path, String(token)]));
      } else json[key] = value;
    }
    return resultInJson(json);
  }
}

export function stateOf(lease: BaseLease): LeaseState {
  return findState(lease) as LeaseState;
}

const ownGetter = (name: string): PropertyDescriptor => ({
  enumerable: true,
  configurable: true,
  get(this: object): unknown {
    return Reflect.get(Object.getPrototypeOf(this) as object, name, this);
  },
});

const descriptors: Record<"signal" | "fencingToken" | "validUntil", PropertyDescriptor> = {
  signal: ownGetter("signal"),
  fencingToken: ownGetter("fencingToken"),
  validUntil: ownGetter("validUntil"),
};

/** Makes a getter of the class an own property too, so that `{ ...lease }` has its value. It stays lazy. */
export function exposeGetter(lease: BaseLease, name: keyof typeof descriptors): void {
  Object.defineProperty(lease, name, descriptors[name]);
}
