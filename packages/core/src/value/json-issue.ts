import { types } from "node:util";
import { assertDepth } from "./decoded-size.ts";
import { withPlainResults } from "./with-json.ts";

/** Why a value cannot be serialized as JSON, and the keys that lead to the cause. It includes no data. */
export interface JsonIssue {
  readonly message: string;
  readonly path: readonly PropertyKey[];
}

/**
 * Explains why `stringifyExactJson()` throws for a value; undefined if it finds no cause. Call it only
 * after such a failure: it runs getters and `toJSON()` again. Their errors are not shown, because they may quote the
 * data.
 */
export function findJsonIssue(value: unknown): JsonIssue | undefined {
  const path: (string | number)[] = [];
  const ancestors = new Set<object>();

  /** Follows the steps of `JSON.stringify()`. Leaves `path` at the cause. */
  const visit = (holder: object, key: string | number): string | undefined => {
    let item: unknown;
    let hasToJson = false;
    try {
      item = Reflect.get(holder, key);
      const toJSON = (item as { readonly toJSON?: unknown } | null | undefined)?.toJSON;
      hasToJson = typeof toJSON === "function";
      if (typeof toJSON === "function")
        item = withPlainResults((): unknown => Reflect.apply(toJSON, item, [String(key)]));
    } catch {
      return `its ${hasToJson ? "toJSON()" : "getter"} threw an error`;
    }
    if (types.isBigIntObject(item)) return "it is a BigInt object; pass a bigint";
    if (item === undefined || typeof item === "function" || typeof item === "symbol") {
      // Within an object or an array, JSON omits these or writes null.
      if (path.length > 0) return undefined;
      return `${hasToJson ? "its toJSON() returned" : "it is"} ${item === undefined ? "undefined" : `a ${typeof item}`}`;
    }
    if (typeof item !== "object" || item === null) return undefined;
    assertDepth(path.length);
    if (ancestors.has(item)) return "it is a circular reference";
    ancestors.add(item);
    for (const inner of Array.isArray(item) ? item.keys() : Object.keys(item)) {
      path.push(inner);
      const cause = visit(item, inner);
      if (cause !== undefined) return cause;
      path.pop();
    }
    ancestors.delete(item);
    return undefined;
  };

  try {
    const cause = visit({ "": value }, "");
    return cause === undefined ? undefined : { message: `cannot be written as JSON: ${cause}`, path };
  } catch {
    // A Proxy may throw at any step, and toJSON() may nest forever.
    return undefined;
  }
}
