import { types } from "node:util";
import {
  type DecodeResult,
  findDroppedEntries,
  type Invalid,
  isRecord,
  isReference,
  isShared,
  partsOf,
} from "@quorate/core/internal";
import type { Path } from "../editor.ts";
import { EditError, UnknownFormError } from "../errors.ts";
import { isSame, type Members, member, valueAt } from "../same.ts";
import { firstConverted } from "./conversions.ts";
import { continuedItems, type Pairing } from "./list-items.ts";
import {
  dependsOnSibling,
  isFallback,
  marker,
  maxProbes,
  type SchemaStrings,
  schemaStrings,
  stringsIn,
  urlParts,
  withValue,
} from "./schema-strings.ts";
import { type DraftPart, noPart, normalizedScalar, partAt, type Update } from "./sources.ts";
import { assertNoStrippedKeyCopied, lacksStrippedKey } from "./stripped-keys.ts";

const ambiguousInstance =
  "looks like the instance that it replaces, but would change the stored text; assign its stored form, such as a string";

const unstoredInstance = "is an instance that the schema has added, and its stored form is unknown";
const convertedInstance = "is an instance that the schema has made of other stored values";
const resolvedString = "is a string that the schema has made of another stored value";
const replacedObject = "is a new object in the place of one that has keys that the schema strips";

/** Each key costs one validation of the whole document. */
const maxKeysToRestore = 100;

/** How a merged document reaches its readers. */
export interface Target {
  /** The value that readers will decode for a scalar or an instance. Undefined if `read()` encodes the document. */
  readonly normalize: ((value: unknown) => unknown) | undefined;
  /** The schema's output for a document, which it must not mutate. */
  readonly read: (document: unknown) => Promise<DecodeResult<unknown>>;
}

/**
 * Applies the callback's changes to the stored value. If the schema then rejects or ignores a change, as it does under
 * a key that it renames, the changed objects also get or lose other keys as in the draft, but as few as possible.
 *
 * @throws EditError
 */
export async function mergedDocument(
  target: Target,
  update: Update,
): Promise<{ readonly kind: "value"; readonly value: unknown } | Invalid> {
  let found: SchemaStrings | undefined;
  const context = { ...update, ...target, strings: () => (found ??= schemaStrings(update)) };
  const literal = new Merge(context, {});
  const omittedKeys = await derivedKeys(context, literal);
  const exact = omittedKeys.size === 0 ? literal : new Merge(context, { omittedKeys });
  const first = await check(target, exact);
  const keys = exact.rewritableKeys;
  const rewrite = async (): Promise<Checked> => check(target, new Merge(context, { omittedKeys, rewrittenKeys: keys }));
  const whole = first.cost === 0 ? first : await rewrite().catch(() => first);
  let best = first;
  if (whole.cost < first.cost) {
    best = whole;
    for (const key of [...keys].slice(0, maxKeysToRestore)) {
      keys.delete(key);
      const smaller = await rewrite();
      if (smaller.cost <= best.cost) best = smaller;
      else keys.add(key);
    }
  }
  if (best.result.kind === "invalid") return best.result;
  const failed = best.unmet.find(({ kind }) => kind === "required" || (kind === "added" && whole.cost === Infinity));
  if (failed !== undefined) throw new UnknownFormError("would not have this value after the schema", failed.path);
  const output = best.result.kind === "value" ? best.result.value : undefined;
  if (best !== first) await assertNoDefaultRestored(target, first.unmet, best.merge.document, output);
  if (exact.hasPlacedObjects) assertNoStrippedKeyCopied(update, output);
  const converted = firstConverted(exact.writtenPaths, update.next, output);
  if (converted !== undefined)
    throw new UnknownFormError("is converted by the schema, so readers would get another value", converted);
  await assertNoSecretWritten(context, best.merge);
  return { kind: "value", value: best.merge.document };
}

async function assertNoSecretWritten({ read, root, next, strings }: Context, merge: Merge): Promise<void> {
  if (merge.expandedPath !== undefined) throw new UnknownFormError(resolvedString, merge.expandedPath);
  const [fallbacks, defaultKeys] = [new Set<string>(), new Set<unknown>()];
  for (const path of merge.writtenPaths) {
    const value = valueAt(next, path);
    if (typeof value !== "string" || fallbacks.has(value)) continue;
    const origins = strings().converted.get(value);
    if (origins !== undefined) {
      if (!(await isFallback(read, root, value, origins))) throw new UnknownFormError(resolvedString, path);
      fallbacks.add(value);
    } else if (strings().read.has(value) && !defaultKeys.has(path.at(-1)) && defaultKeys.size < maxProbes) {
      if (await dependsOnSibling(read, merge.document, path)) throw new UnknownFormError(resolvedString, path);
      defaultKeys.add(path.at(-1));
    }
  }
}

/**
 * The copy of an object has the strings that the schema has added to the original. Those that it derives from other
 * keys must not be stored, because they may contain a secret. A key is left out if it ignores its stored value, or if
 * the callback has only copied it and the schema supplies the same value again.
 */
async function derivedKeys(context: Context, literal: Merge): Promise<Set<string>> {
  const { read, next, strings } = context;
  const derived = new Set<string>();
  for (const key of [...literal.echoedKeys].slice(0, maxProbes)) {
    const { echoedPaths, document } = new Merge(context, { omittedKeys: new Set([key]) });
    const omitted = await read(document);
    if (omitted.kind !== "value") continue;
    const isAsOmitted = (output: unknown): boolean =>
      echoedPaths.every((path) => isSame(valueAt(output, path), valueAt(omitted.value, path), "visible"));
    const isIgnored = async (): Promise<boolean> => {
      const marked = await read(new Merge(context, { markedKey: key }).document);
      // A key that the schema converts hides the marker too.
      return marked.kind === "value" && !stringsIn(marked.value).includes(marker) && isAsOmitted(marked.value);
    };
    const isRead = echoedPaths.every((path) => stringsIn(valueAt(next, path)).some((text) => strings().read.has(text)));
    const isCopy = async (): Promise<boolean> => {
      const pin = literal.pinnedKeys.get(key);
      if (pin === undefined) return isRead;
      // A constant default stays pinned. A literal may be the copy of a value from outside the draft.
      return (isRead || pin === "literal") && dependsOnSibling(read, literal.document, echoedPaths[0] ?? []);
    };
    if ((isAsOmitted(next) && (await isCopy())) || (await isIgnored())) derived.add(key);
  }
  return derived;
}

/**
 * Removing a key that the schema renames changes the output even if the schema never reads the new key: to a default.
 * The output is then the same without the new key.
 *
 * @param ignored the changes that had no effect while the old keys were stored
 */
async function assertNoDefaultRestored(
  { read }: Target,
  ignored: readonly Expectation[],
  document: unknown,
  output: unknown,
): Promise<void> {
  const isOutput = (value: unknown, path: Path): boolean => isSame(valueAt(output, path), value, "visible");
  const missed = ignored.filter(({ assigned, path }) => assigned !== undefined && !isOutput(assigned, path));
  if (missed.length === 0) return;
  const result = await read(
    withValue(
      document,
      missed.map(({ path }) => path),
      undefined,
    ),
  );
  const restored = missed.find(({ path }) => result.kind === "value" && isOutput(valueAt(result.value, path), path));
  if (restored !== undefined) throw new UnknownFormError("would have its default after the schema", restored.path);
}

interface Checked {
  readonly merge: Merge;
  readonly result: DecodeResult<unknown>;
  readonly unmet: readonly Expectation[];
  /** The number of unmet expectations; Infinity if the document is invalid. */
  readonly cost: number;
}

async function check({ read }: Target, merge: Merge): Promise<Checked> {
  const { document, expectations } = merge;
  const result = await read(document);
  if (result.kind !== "value") return { merge, result, unmet: [], cost: Infinity };
  const failing = expectations.filter(({ isMet }) => !isMet(result.value));
  // A default that the schema generates differs each time, and must not be stored for that.
  const again = failing.length > 0 ? await read(document) : result;
  const isGenerated = ({ kind, path }: Expectation): boolean =>
    kind === "preferred" &&
    again.kind === "value" &&
    !isSame(valueAt(result.value, path), valueAt(again.value, path), "visible");
  const unmet = failing.filter((expectation) => !isGenerated(expectation));
  return { merge, result, unmet, cost: unmet.length };
}

/** What the schema should return for a merged document, if that document means what the draft says. */
interface Expectation {
  readonly path: Path;
  readonly isMet: (output: unknown) => boolean;
  /**
   * - `required`: an untouched stored value must mean the same.
   * - `preferred`: the schema may have a reason to differ, such as a maximum or a derived key.
   * - `added`: the same for a key that the schema had added, but only if the schema accepts that key as an input.
   */
  readonly kind: "required" | "preferred" | "added";
  /** The callback's value for a key that the schema had added. */
  readonly assigned?: unknown;
}

/** The longest list in which an expected value is searched, because each search reads the whole list. */
const maxSearchedItems = 1_000;

type Context = Update & Target & { readonly strings: () => SchemaStrings };

/** How one merge differs from the draft's literal changes. */
interface Variant {
  /** Those of the `rewritableKeys` to store as the draft has them, or to remove if the schema strips them. */
  readonly rewrittenKeys?: ReadonlySet<string>;
  /** Those of the `echoedKeys` to leave out. */
  readonly omittedKeys?: ReadonlySet<string>;
  /** The one of the `echoedKeys` that gets the marker. */
  readonly markedKey?: string;
}

class Merge {
  readonly document: unknown;
  readonly expectations: Expectation[] = [];
  /** The untouched keys of changed objects that the schema strips or adds, or converts in a moved object. */
  readonly rewritableKeys = new Set<string>();
  /** The scalars that are stored as the draft has them. */
  readonly writtenPaths: Path[] = [];
  /** The keys at which a new object has a string that the schema has added to an old one. */
  readonly echoedKeys = new Set<string>();
  /** Those of the `echoedKeys` that the callback has stated itself. */
  readonly pinnedKeys = new Map<string, "assignment" | "literal">();
  /** The places at which the `omittedKeys` were left out. */
  readonly echoedPaths: Path[] = [];
  /** A written string that the schema has made of a stripped key, such as `$ref`. */
  expandedPath: Path | undefined;
  /** Whether an object is new, moved or repeated, or has another value at a stripped key. */
  hasPlacedObjects = false;
  readonly #context: Context;
  readonly #variant: Variant;
  #usedParts: ReadonlySet<DraftPart | undefined> | undefined;

  constructor(context: Context, variant: Variant) {
    this.#context = context;
    this.#variant = variant;
    this.document = this.#part(context.root, context.next, [], false);
  }

  /** @param here the source of the value that `next` replaces */
  #part(here: DraftPart, next: unknown, path: Path, isInMoved: boolean): unknown {
    const isContainer = Array.isArray(next) || (isRecord(next) && typeof next["toJSON"] !== "function");
    // Equal instances may be one object, such as a constant of the schema.
    const own = isContainer || !isSame(next, here.output) ? this.#context.byDraft.get(next) : undefined;
    const source = own ?? here;
    if (isContainer && own !== here) this.hasPlacedObjects = true;
    const { stored, output } = source;
    // In another place, the schema may convert a stored value differently, or have other defaults.
    const isMoved = isInMoved || source !== here;
    const isUntouched = isUntouchedIn(source, next);
    if (stored !== undefined && isUntouched && (!isMoved || isSame(stored, output))) return stored;
    if (!(Array.isArray(next) ? Array.isArray(stored) : isContainer && isRecord(stored))) {
      if (!isUntouched) this.#expectChanged(source, next, path);
      else if (isMoved) this.#expectKept(source, path, stored === undefined ? "added" : "required");
      if (stored !== undefined && (isUntouched || isSame(next, stored))) return stored;
    }
    if (Array.isArray(next)) return this.#list(source, next, path, isMoved);
    if (isContainer) return this.#map(source, next as Members, path, isMoved);
    if (isUntouched && isReference(next) && mayRedact(next)) throw new UnknownFormError(unstoredInstance, path);
    const written = this.#leaf(source, next, path);
    if (isReference(next) && isConvertedInstance(source)) throw new UnknownFormError(convertedInstance, path);
    if (urlParts(next).some((part) => this.#context.strings().inserted.has(part)))
      throw new UnknownFormError(resolvedString, path);
    if (typeof next !== "object") this.writtenPaths.push(path);
    // The instances differ at most in private state. Writing them could replace a password with its redacted form.
    if (!isSame(next, here.output) && isSame(next, here.output, "visible") && !isStoredAs(written, here.stored))
      throw new UnknownFormError(ambiguousInstance, path);
    return written;
  }

  #map(source: DraftPart, next: Members, path: Path, isMoved: boolean): unknown {
    const { stored, output } = source;
    const isNew = !this.#context.byDraft.has(next);
    const stripped = new Set(source.strippedKeys);
    // There is only one whole value, so its stripped keys cannot reach another object.
    const inherits = isNew && path.length === 0 && !source.strippedKeys.some((key) => Object.hasOwn(next, key));
    if (isNew && !inherits && lacksStrippedKey(source, next)) {
      if (!this.#isUsed(source)) throw new UnknownFormError(replacedObject, path);
      return this.#map(noPart, next, path, isMoved);
    }
    const keys = [...new Set([stored, next, output].flatMap((map) => (isRecord(map) ? Object.keys(map) : [])))];
    const isMerged = isRecord(stored) && isRecord(output);
    const valueOf = (key: string): unknown => {
      const [here, item, storedItem, at] = [
        partAt(source, key),
        member(next, key),
        member(stored, key),
        [...path, key],
      ];
      if (stripped.has(key) && (inherits || isSame(item, storedItem)))
        return this.#rewrites(key) ? undefined : storedItem;
      if (stripped.has(key) && item !== undefined) this.hasPlacedObjects = true;
      const isUntouched = isUntouchedIn(here, item);
      if (!isUntouched && item === undefined) this.#expectChanged(here, item, at);
      if (item === undefined)
        return isMerged && isUntouched && !stripped.has(key) && !this.#rewrites(key) ? storedItem : undefined;
      if (source.assignedKeys?.has(key) === true || (isNew && source.unreadKeys?.has(key) === true)) {
        const unstored = { ...here, stored: undefined };
        if (!this.#isEchoed(unstored, item))
          return this.#part(storedItem === null ? unstored : here, item, at, isMoved);
        this.pinnedKeys.set(key, isNew ? "literal" : "assignment");
        return this.#echo(key, storedItem === null ? unstored : here, item, at) ?? storedItem;
      }
      // Spares `#part()` a second comparison of what is usually most of the document.
      if (isUntouched && !isMoved && storedItem !== undefined && this.#context.byDraft.get(item) === here)
        return storedItem;
      if (!isMerged || !isUntouched || (isReference(item) && storedItem !== undefined))
        return isNew && this.#isEchoed(here, item)
          ? this.#echo(key, here, item, at)
          : this.#part(here, item, at, isMoved);
      if (isSame(item, storedItem)) return storedItem;
      // A default or a derived key has no stored item, and is not written. But a new object states all its values.
      if (!isMoved && storedItem !== undefined && storedItem !== null) return storedItem;
      if (isMoved || isNew) this.#expectKept(here, at, "preferred");
      if (!this.#rewrites(key)) return storedItem;
      if (storedItem === undefined && this.#isExpanded(source, item)) this.expandedPath ??= at;
      return this.#part(noPart, item, at, false);
    };
    return Object.fromEntries(
      keys.map((key) => [key, valueOf(key)] as const).filter(([, value]) => value !== undefined),
    );
  }

  /** Whether the draft still has this object, in any place. */
  #isUsed(part: DraftPart): boolean {
    const { next, byDraft } = this.#context;
    this.#usedParts ??= new Set(Array.from(partsOf(next).keys(), (object) => byDraft.get(object)));
    return this.#usedParts.has(part);
  }

  #isEchoed({ stored }: DraftPart, item: unknown): boolean {
    if (stored !== undefined) return false;
    const texts = stringsIn(item);
    // In an object with other strings, each key is decided by itself.
    const isAdded = (text: string): boolean => this.#context.strings().added.has(text);
    const source = this.#context.byDraft.get(item);
    if (source !== undefined) return source.stored === undefined && isSame(item, source.shown) && texts.some(isAdded);
    return texts.length > 0 && texts.every(isAdded);
  }

  /** Whether the item replaces a stripped key, and has a string that is not stored, unlike a renamed one. */
  #isExpanded({ stored, strippedKeys }: DraftPart, item: unknown): boolean {
    if (!strippedKeys.some((key) => this.#variant.rewrittenKeys?.has(key))) return false;
    const known = stringsIn(stored).map((text) => normalizedScalar(text));
    return stringsIn(item).some((text) => !known.some((each) => each.includes(normalizedScalar(text))));
  }

  #echo(key: string, here: DraftPart, item: unknown, path: Path): unknown {
    const { markedKey, omittedKeys } = this.#variant;
    this.echoedKeys.add(key);
    if (omittedKeys?.has(key) !== true)
      return key === markedKey ? withMarkers(item) : this.#part(here, item, path, false);
    this.echoedPaths.push(path);
    return undefined;
  }

  #list({ stored, output, items }: DraftPart, next: readonly unknown[], path: Path, isMoved: boolean): unknown {
    const found = items.filter(({ index }) => index !== undefined);
    if (Array.isArray(output) && Array.isArray(stored) && found.length < stored.length)
      throw new UnknownFormError("has stored items that cannot be found in the schema's output", path);
    const continued = continuedItems(items, next, this.#context.byDraft, path);
    const isInPlace = continued.every((old, position) => old === items[position]);
    if (!isInPlace) this.hasPlacedObjects = true;
    const merged = continued.map((old, position) => {
      const [here, item] = [old ?? noPart, next[position]];
      // If the assumption is wrong, a change reaches another stored item, which then reads back differently.
      if (here.isAssumed && isSame(item, here.shown) && !isSame(item, here.stored))
        this.#expectKept(here, [...path, position], "required");
      return this.#part(here, item, [...path, position], isMoved) ?? null;
    });
    return items.every(({ index }, position) => index === position) ? merged : inStoredOrder(merged, continued, items);
  }

  /** A scalar or an instance, as readers will decode it. */
  #leaf({ stored, output }: DraftPart, next: unknown, path: Path): unknown {
    const { normalize } = this.#context;
    if (normalize === undefined) return next;
    let written: unknown;
    try {
      written = Object.is(next, -0) ? 0 : normalize(next);
    } catch {
      throw new (types.isMap(next) || types.isSet(next) ? UnknownFormError : EditError)(
        `${Number.isNaN(next) ? "NaN " : ""}cannot be written in this format`,
        path,
      );
    }
    const dropped = findDroppedEntries(next, { written, stored, known: [output] });
    if (dropped !== undefined) throw new UnknownFormError(dropped.message, [...path, ...dropped.path]);
    return written;
  }

  #rewrites(key: string): boolean {
    this.rewritableKeys.add(key);
    return this.#variant.rewrittenKeys?.has(key) === true;
  }

  #expectChanged({ stored, output: before }: DraftPart, after: unknown, path: Path): void {
    if (before === undefined || isSame(before, after, "visible")) return;
    const isMet = (output: unknown): boolean => !isSame(valueAt(output, path), before, "visible");
    this.expectations.push(
      stored === undefined ? { path, isMet, kind: "added", assigned: after } : { path, isMet, kind: "preferred" },
    );
  }

  #expectKept({ output: value }: DraftPart, path: Path, kind: Expectation["kind"]): void {
    // The schema may sort the lists on the way.
    const isIn = (part: unknown, depth: number): boolean => {
      if (depth === path.length) return isSame(part, value, "visible");
      if (isIn(valueAt(part, path.slice(depth, depth + 1)), depth + 1)) return true;
      return Array.isArray(part) && part.length <= maxSearchedItems && part.some((item) => isIn(item, depth + 1));
    };
    this.expectations.push({ path, isMet: (output) => isIn(output, 0), kind });
  }
}

export function isUntouchedIn({ shown, assignedKeys }: DraftPart, next: unknown): boolean {
  return assignedKeys === undefined && isSame(next, shown);
}

function withMarkers(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withMarkers);
  if (isRecord(value)) return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, withMarkers(item)]));
  return typeof value === "string" ? marker : value;
}

/** Whether the schema has made an instance of a stored object, which writing the instance would not restore. */
function isConvertedInstance({ stored, output }: DraftPart): boolean {
  if (!isRecord(stored) || !isReference(output) || !isShared(output)) return false;
  const fields = Object.entries(output).filter(([, value]) => value !== undefined);
  return !isStoredAs("toJSON" in output ? output : Object.fromEntries(fields), stored);
}

/** Whether the instance's `toJSON()` may hide its content, as that of a password's wrapper does. */
function mayRedact(value: object): boolean {
  return isShared(value) && "toJSON" in value && !(value instanceof URL) && !types.isDate(value);
}

function isStoredAs(written: unknown, stored: unknown): boolean {
  const { toJSON } = Object(written) as { readonly toJSON?: unknown };
  return isSame(written, stored) || (typeof toJSON === "function" && isSame(toJSON.call(written), stored));
}

/** Undoes the schema's sorting of the old items, unless the callback has reordered them. */
function inStoredOrder(merged: unknown[], continued: Pairing, items: readonly DraftPart[]): unknown[] {
  const slots = [...continued.keys()].filter((slot) => continued[slot]?.index !== undefined);
  const kept = new Set(slots.map((slot) => continued[slot]));
  const isReordered = items.filter((item) => kept.has(item)).some((item, i) => item !== continued[slots[i] as number]);
  if (isReordered || kept.size < slots.length) return merged;
  const sorted = slots
    .toSorted((a, b) => (continued[a]?.index ?? 0) - (continued[b]?.index ?? 0))
    .map((slot) => merged[slot]);
  for (const [i, slot] of slots.entries()) merged[slot] = sorted[i];
  return merged;
}
