import { types } from "node:util";
import { findDroppedEntries } from "../../dropped-entries.ts";
import { type DecodeResult, type Format } from "../../format.ts";
import { type Invalid } from "../../issues.ts";
import { isRecord, isReference, treeOf } from "../../values.ts";
import type { Path } from "../editor.ts";
import { EditError, UnknownFormError } from "../errors.ts";
import { isSame, type Members, member, valueAt } from "../same.ts";
import { firstConverted } from "./conversions.ts";
import { checkGuesses } from "./guesses.ts";
import { continuedItems, type Pairing } from "./list-items.ts";
import { type DraftPart, noPart, type Update } from "./sources.ts";

const ambiguousInstance =
  "looks like the instance that it replaces, but would change the stored text; assign its stored form, such as a string";

/** Each key costs one validation of the whole document. */
const maxKeysToRestore = 100;

/** What `update()` warns of. */
export interface Doubts {
  readonly isGuess?: boolean;
  /** The first scalar that is stored as the draft has it, and that the schema then converts. */
  readonly converted?: Path | undefined;
}

/**
 * Applies the callback's changes to the stored value. If the schema then rejects or ignores a change, as it does under
 * a key that it renames, the changed objects also get or lose other keys as in the draft, but as few as possible.
 *
 * @throws EditError
 */
export async function mergedDocument(
  format: Format<unknown>,
  update: Update,
): Promise<{ readonly kind: "value"; readonly value: unknown; readonly doubts: Doubts } | Invalid> {
  const exact = new Merge(update, new Set());
  const first = await check(format, exact);
  const keys = exact.rewritableKeys;
  const rewrite = async (): Promise<Checked> => check(format, new Merge(update, keys));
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
  if (best !== first && best.result.kind === "value")
    await assertNoDefaultRestored(format, first.unmet, best.document, best.result.value);
  const isGuess = checkGuesses(update, exact.pairings);
  const output = best.result.kind === "value" ? best.result.value : undefined;
  const converted = firstConverted(exact.writtenPaths, update.next, output);
  return { kind: "value", value: best.document, doubts: { isGuess, converted } };
}

/**
 * Removing a key that the schema renames changes the output even if the schema never reads the new key: to a default.
 * The output is then the same without the new key.
 *
 * @param ignored the changes that had no effect while the old keys were stored
 */
async function assertNoDefaultRestored(
  format: Format<unknown>,
  ignored: readonly Expectation[],
  document: unknown,
  output: unknown,
): Promise<void> {
  const isOutput = (value: unknown, path: Path): boolean => isSame(valueAt(output, path), value, "visible");
  const missed = ignored.filter(({ assigned, path }) => assigned !== undefined && !isOutput(assigned, path));
  if (missed.length === 0) return;
  const probe = treeOf(document, (leaf) => leaf);
  for (const { path } of missed)
    Reflect.deleteProperty(Object(valueAt(probe, path.slice(0, -1))) as object, path.at(-1) ?? "");
  const result = await format.validate(probe);
  const restored = missed.find(({ path }) => result.kind === "value" && isOutput(valueAt(result.value, path), path));
  if (restored !== undefined) throw new UnknownFormError("would have its default after the schema", restored.path);
}

interface Checked {
  readonly document: unknown;
  readonly result: DecodeResult<unknown>;
  readonly unmet: readonly Expectation[];
  /** The number of unmet expectations; Infinity if the document is invalid. */
  readonly cost: number;
}

async function check(format: Format<unknown>, { document, expectations }: Merge): Promise<Checked> {
  // A schema may mutate its input.
  const validate = () => format.validate(treeOf(document, (leaf) => leaf));
  const result = await validate();
  if (result.kind !== "value") return { document, result, unmet: [], cost: Infinity };
  const failing = expectations.filter(({ isMet }) => !isMet(result.value));
  // A default that the schema generates differs each time, and must not be stored for that.
  const again = failing.length > 0 ? await validate() : result;
  const isGenerated = ({ kind, path }: Expectation): boolean =>
    kind === "preferred" &&
    again.kind === "value" &&
    !isSame(valueAt(result.value, path), valueAt(again.value, path), "visible");
  const unmet = failing.filter((expectation) => !isGenerated(expectation));
  return { document, result, unmet, cost: unmet.length };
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

class Merge {
  readonly document: unknown;
  readonly expectations: Expectation[] = [];
  readonly pairings = new Map<unknown, Pairing>();
  /** The untouched keys of changed objects that the schema strips or adds, or converts in a moved object. */
  readonly rewritableKeys = new Set<string>();
  /** The scalars that are stored as the draft has them. */
  readonly writtenPaths: Path[] = [];
  readonly #update: Update;
  readonly #rewrittenKeys: ReadonlySet<string>;

  /** @param rewrittenKeys those of the `rewritableKeys` to store as the draft has them */
  constructor(update: Update, rewrittenKeys: ReadonlySet<string>) {
    this.#update = update;
    this.#rewrittenKeys = rewrittenKeys;
    this.document = this.#part(update.root, update.next, [], false);
  }

  /** @param here the source of the value that `next` replaces */
  #part(here: DraftPart, next: unknown, path: Path, isInMoved: boolean): unknown {
    const isContainer = Array.isArray(next) || (isRecord(next) && typeof next["toJSON"] !== "function");
    // Equal instances may be one object, such as a constant of the schema.
    const source = (isContainer || !isSame(next, here.output) ? this.#update.byDraft.get(next) : undefined) ?? here;
    const { stored, output } = source;
    // In another place, the schema may convert a stored value differently, or have other defaults.
    const isMoved = isInMoved || source !== here;
    const isUntouched = isSame(next, output);
    if (stored !== undefined && isUntouched && (!isMoved || isSame(stored, output))) return stored;
    if (!(Array.isArray(next) ? Array.isArray(stored) : isContainer && isRecord(stored))) {
      if (!isUntouched) this.#expectChanged(source, next, path);
      else if (isMoved) this.#expectKept(source, path, stored === undefined ? "added" : "required");
      if (stored !== undefined && (isUntouched || isSame(next, stored))) return stored;
    }
    if (Array.isArray(next)) return this.#list(source, next, path, isMoved);
    if (isContainer) return this.#map(source, next as Members, path, isMoved);
    const written = this.#leaf(source, next, path);
    if (typeof next !== "object") this.writtenPaths.push(path);
    // The instances differ at most in private state. Writing them could replace a password with its redacted form.
    if (!isSame(next, here.output) && isSame(next, here.output, "visible") && !isSame(written, here.stored))
      throw new UnknownFormError(ambiguousInstance, path);
    return written;
  }

  #map({ stored, output, parts }: DraftPart, next: Members, path: Path, isMoved: boolean): unknown {
    const keys = [...new Set([stored, next, output].flatMap((map) => (isRecord(map) ? Object.keys(map) : [])))];
    const isMerged = isRecord(stored) && isRecord(output);
    const entries = keys.map((key): [string, unknown] => {
      const [here = noPart, item, at] = [parts.get(key), member(next, key), [...path, key]];
      const isUntouched = isSame(item, here.output);
      const storedItem = member(stored, key);
      if (!isUntouched && item === undefined) this.#expectChanged(here, item, at);
      if (item === undefined) return [key, isMerged && isUntouched && !this.#rewrites(key) ? storedItem : undefined];
      if (!isMerged || !isUntouched || (isReference(item) && storedItem !== undefined))
        return [key, this.#part(here, item, at, isMoved)];
      if (isSame(item, storedItem)) return [key, storedItem];
      // A default or a derived key has no stored item, and is not written. But a new object states all its values.
      if (!isMoved && storedItem !== undefined) return [key, storedItem];
      if (isMoved || !this.#update.byDraft.has(next)) this.#expectKept(here, at, "preferred");
      return [key, this.#rewrites(key) ? this.#part(noPart, item, at, false) : storedItem];
    });
    return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
  }

  #list({ stored, output, parts }: DraftPart, next: readonly unknown[], path: Path, isMoved: boolean): unknown {
    const items = Array.isArray(output) ? [...parts.values()] : [];
    const shown = new Set(items.map(({ index }) => index));
    if (Array.isArray(output) && Array.isArray(stored) && stored.some((item, i) => isRecord(item) && !shown.has(i)))
      throw new UnknownFormError("has stored objects that cannot be found in the schema's output", path);
    const continued = continuedItems(items, next, this.#update.byDraft, path);
    this.pairings.set(next, continued);
    const merged = continued.map((old, position) => {
      const [here, item] = [old ?? noPart, next[position]];
      // If the assumption is wrong, a change reaches another stored item, which then reads back differently.
      if (here.isAssumed === true && isSame(item, here.output) && !isSame(item, here.stored))
        this.#expectKept(here, [...path, position], "required");
      return this.#part(here, item, [...path, position], isMoved) ?? null;
    });
    return inStoredOrder(merged, continued, items);
  }

  /** A scalar or an instance, as readers will decode it. */
  #leaf({ stored, output }: DraftPart, next: unknown, path: Path): unknown {
    let written: unknown;
    try {
      written = Object.is(next, -0) ? 0 : this.#update.syntax.normalize(next);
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
    return this.#rewrittenKeys.has(key);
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
