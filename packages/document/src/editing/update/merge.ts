/**
 * Rule 2: only changes are written. An object of the draft continues its stored object, and any other object continues
 * the one in its place.
 *
 * @module
 */
import { isRecord, isReference, partsOf } from "@quorate/core/internal";
import type { Path } from "../editor.ts";
import { UnknownFormError } from "../errors.ts";
import { isSame, type Members, member } from "../same.ts";
import { changesConvertedList } from "./converted-lists.ts";
import type { Draft } from "./draft.ts";
import { type Normalize, writtenLeaf } from "./leaves.ts";
import { isContainer, isReshaped, isUnchanged, noPart, type Part, partAt } from "./parts.ts";
import type { SchemaStrings } from "./schema-strings.ts";

export interface MergeInput {
  readonly draft: Draft;
  /** The callback's result. */
  readonly next: unknown;
  readonly normalize: Normalize | undefined;
  /** Undefined without a schema. */
  readonly strings: SchemaStrings | undefined;
}

/** The stored value with the callback's changes. */
export class Merge {
  readonly document: unknown;
  /** For each changed object of the document, the stored object that it continues. */
  readonly continued: Map<unknown, unknown> = new Map();
  /** The path of the first object that is not known to continue a stored one. */
  newObject: Path | undefined;
  readonly #input: MergeInput;
  #objectsOfResult: ReadonlyMap<unknown, unknown> | undefined;

  /** @throws EditError */
  constructor(input: MergeInput) {
    this.#input = input;
    this.document = this.#value(this.#sourceOf(input.draft.root, input.next, "key"), input.next, []);
  }

  /**
   * The part that a value continues.
   *
   * @param here the part that was in the value's place
   */
  #sourceOf(here: Part, next: unknown, place: "key" | "index"): Part {
    const { draft } = this.#input;
    if (!isReference(next)) return place === "key" || Object.is(next, here.output) ? here : noPart;
    // Equal instances may be one object, such as a constant of the schema.
    if (!isContainer(next) && isSame(here.output, next)) return here;
    const own = draft.partOf(next);
    if (own !== undefined) return own;
    const originals = draft.originalsOf(next);
    if (place === "key" && originals.includes(here)) return here;
    // An original that stays was only the template of a new object.
    if (originals.length > 0) return originals.find((original) => !this.#isInResult(original)) ?? noPart;
    if (isContainer(here.draft) && this.#isInResult(here)) return noPart;
    if (place === "key") return here;
    // An index does not identify an item, so a new item must not inherit what the draft hides, or the keys of a default.
    return here.stored === undefined || (here.hidesData && !Array.isArray(next)) ? noPart : here;
  }

  /** An object continues only one stored object, so it is new for each other one that was spread into it and is gone. */
  #noteCombined(source: Part, next: unknown, path: Path): void {
    const originals = this.#input.draft.originalsOf(next);
    if (originals.some((original) => original !== source && !this.#isInResult(original))) this.newObject ??= path;
  }

  #isInResult({ draft }: Part): boolean {
    this.#objectsOfResult ??= partsOf(this.#input.next);
    return this.#objectsOfResult.has(draft);
  }

  #value(source: Part, next: unknown, path: Path): unknown {
    this.#noteCombined(source, next, path);
    return source.stored !== undefined && isUnchanged(source, next) ? source.stored : this.#write(source, next, path);
  }

  #write(source: Part, next: unknown, path: Path): unknown {
    const { normalize, strings } = this.#input;
    if (!isContainer(next)) {
      strings?.assertWritable(source, next, path);
      return writtenLeaf(source, next, path, normalize);
    }
    if (isContainer(source.output) && isReshaped(source))
      throw new UnknownFormError("is converted by the schema", path);
    return Array.isArray(next) ? this.#list(source, next, path) : this.#object(source, next as Members, path);
  }

  #object(source: Part, next: Members, path: Path): unknown {
    const stored = isRecord(source.stored) ? source.stored : undefined;
    const entries: [string, unknown][] = [];
    const isCopy = source.draft !== next;
    if (stored === undefined && isCopy) this.newObject ??= path;
    for (const key of new Set([...Object.keys(stored ?? {}), ...Object.keys(next)])) {
      const value = this.#entry(source, key, member(next, key), path, isCopy);
      if (value !== undefined) entries.push([key, value]);
    }
    const written = Object.fromEntries(entries);
    this.continued.set(written, stored);
    return written;
  }

  /**
   * The value to store for a key; undefined if the key is not stored.
   *
   * @param isCopy whether the key is in an object that the callback has made
   */
  #entry(object: Part, key: string, next: unknown, path: Path, isCopy: boolean): unknown {
    const here = partAt(object, key);
    // The callback cannot delete a key that the draft lacks.
    if (next === undefined) return here.output === undefined ? member(object.stored, key) : undefined;
    const source = this.#sourceOf(here, next, "key");
    if (isReference(next)) this.#noteCombined(source, next, [...path, key]);
    // The schema would supply the former value of this key again.
    const isDisplaced = source !== here && source.stored === undefined && here.output !== undefined;
    if (!isDisplaced && isUnchanged(source, next)) return source.stored;
    const { strings } = this.#input;
    const keyPath = [...path, key];
    if (strings?.omits(source, next, keyPath, isCopy) === true) return undefined;
    if (isCopy) strings?.noteCopied(next, keyPath);
    return this.#write(source, next, keyPath);
  }

  #list(list: Part, next: readonly unknown[], path: Path): unknown {
    const { draft } = this.#input;
    if (changesConvertedList(list, next))
      throw new UnknownFormError("has items that the schema converts or sorts", path);
    return Array.from(next, (item, index) => {
      const source = this.#sourceOf(partAt(list, index), item, "index");
      if (isRecord(item) && source.draft !== item && !draft.originalsOf(item).includes(source))
        this.newObject ??= [...path, index];
      return this.#value(source, item, [...path, index]) ?? null;
    });
  }
}
