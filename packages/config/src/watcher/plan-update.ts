import { type Stat, type Znode } from "@quorate/core";
import { type EncodedValue, exceededLimit, isPlainObject, isSameBytes } from "@quorate/core/internal";
import { TypedValue } from "@quorate/core/recipe";
import { ambiguousInstance, edited } from "../editing/edited.ts";
import type { Syntax } from "../editing/syntax.ts";
import { ConfigInvalidError } from "../errors.ts";
import { isEqual } from "../instances.ts";
import { copyOf, instancesIn, isShared, treeOf } from "../values.ts";

/** A value that was written, or that was stored already. */
export interface Changed<Value> {
  readonly value: Value;
  readonly stat: Pick<Stat, "version" | "mzxid" | "mtime">;
}

/**
 * Computes the result of an `update()` on one znode. With a syntax, it edits the document in place and preserves the
 * rest of the text.
 *
 * @throws ConfigInvalidError, NoNodeError; errors of `change`
 */
export async function planUpdate<Value>(
  typed: TypedValue<Value, ConfigInvalidError>,
  syntax: Syntax | undefined,
  node: Znode | undefined,
  change: (draft: Value) => unknown,
): Promise<
  { readonly kind: "write"; readonly written: EncodedValue<Value> } | ({ readonly kind: "keep" } & Changed<Value>)
> {
  const { value, isStored } = await typed.valueIn(node, "update");
  // Instances cannot be copied, so the draft gets its own from a second decoding.
  const hasInstances = instancesIn(value).length > 0;
  const source = hasInstances ? (withInstancesOf(value, (await typed.valueIn(node, "update")).value) as Value) : value;
  // Parts of a schema's output may belong to the schema, such as its defaults.
  const draft = syntax === undefined ? copyOf(source) : treeOf(source);
  const next = await typed.applyUpdate(node, draft, change, { keepsKind: true });
  // Check the limits first, because comparing and editing are recursive.
  const exceeded = exceededLimit(next);
  if (exceeded !== undefined) throw typed.invalidError("the value is invalid", exceeded, "update");
  const isKnown = isStored && node !== undefined;
  // Copies are equal even if the originals are from different realms. Editing in place makes its own comparison.
  const isSame = async (): Promise<boolean> => {
    if (syntax !== undefined) return isEqual(next, value, "draft");
    if (!isEqual(copyOf(next), copyOf(value), "draft")) return false;
    // A custom codec may encode private fields that no comparison can see.
    return !hasInstances || isSameBytes(await bytesOf(typed, next), await bytesOf(typed, value));
  };
  if (isKnown && (await isSame())) return { kind: "keep", value, stat: node.stat };
  if (!isKnown || syntax === undefined) return { kind: "write", written: await typed.encode(next, "update") };
  const written = await edited(typed.format, syntax, node.data ?? new Uint8Array(), value, next);
  if (written.kind === "same") return { kind: "keep", value, stat: node.stat };
  if (written.kind === "written") return { kind: "write", written };
  // For such an instance, set() is not a remedy: it would store the redacted form of every secret.
  const isUneditable = written.reason === "unencodable" && written.issues[0]?.message !== ambiguousInstance;
  // If set() would fail too, its error names the cause.
  if (isUneditable && typed.format.codec.findIssue?.(next) !== undefined) await typed.encode(next, "update");
  const summary = isUneditable ? "cannot edit the document in place; replace it with set()" : "the value is invalid";
  throw typed.invalidError(summary, written, "update");
}

async function bytesOf<Value>(
  typed: TypedValue<Value, ConfigInvalidError>,
  value: unknown,
): Promise<Uint8Array | null> {
  const written = await typed.format.write(value);
  return written.kind === "value" ? written.data : null;
}

/**
 * The value with the instances of its twin, a second decoding of the same data. Where the two differ, as they do in a
 * default that the schema generates, the value's own part stays.
 */
function withInstancesOf(value: unknown, twin: unknown, around: readonly object[] = []): unknown {
  if (typeof value !== "object" || value === null || around.includes(value)) return value;
  if (isEqual(value, twin, "draft")) return twin;
  if (isShared(value)) return value;
  const part = (item: unknown, key: string | number): unknown =>
    withInstancesOf(item, Reflect.get(Object(twin) as object, key), [...around, value]);
  if (Array.isArray(value)) return value.map(part);
  if (!isPlainObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, part(item, key)]));
}
