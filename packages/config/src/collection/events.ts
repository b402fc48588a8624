import { withJson } from "@quorate/core/internal";
import { type InvalidConfig } from "../live/events.ts";
import { type ConfigVersion } from "../live/node-state.ts";

/** A change of one key. A child that was deleted and recreated is `removed` and then `added`. */
export type CollectionChange<Value> = { readonly key: string } & (
  | { readonly type: "added"; readonly value: Value; readonly previous: undefined }
  | { readonly type: "updated"; readonly value: Value; readonly previous: Value }
  | { readonly type: "removed"; readonly value: undefined; readonly previous: Value }
);

/** The events of a collection, for `on()`. */
export interface CollectionEvents<Value> {
  /** A key has a new value, or has lost its value. */
  readonly change: CollectionChange<Value>;
  /** A child was rejected. It keeps its last valid value, if it has one. */
  readonly invalid: InvalidConfig & { readonly key: string };
}

export const collectionEventNames = ["change", "invalid"] as const;

export function createChange<Value>(
  type: CollectionChange<Value>["type"],
  key: string,
  version: ConfigVersion<Value> | undefined,
  previous: ConfigVersion<Value> | undefined,
): CollectionChange<Value> {
  const values = { value: valueProperty(version), previous: valueProperty(previous) };
  const change = Object.defineProperties({ type, key }, values);
  return Object.freeze(withJson(change)) as CollectionChange<Value>;
}

/** The property can be a getter, which gives each listener its own copy of a value that cannot be frozen. */
function valueProperty(version: ConfigVersion<unknown> | undefined): PropertyDescriptor {
  if (version === undefined) return { value: undefined, enumerable: true };
  return Object.getOwnPropertyDescriptor(version, "value") as PropertyDescriptor;
}
