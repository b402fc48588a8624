import { groupBy } from "@quorate/core/internal";
import { type Child, isSame } from "@quorate/document";
import {
  type Change,
  findParts,
  identityOf,
  isCollection,
  isSameKind,
  type Key,
  partsOf,
  type StoredPart,
} from "./stored-parts.ts";
import { isTypedWord } from "./yaml-spelling.ts";

/** The number of candidates that one value is compared with, which keeps the time linear. */
export const maxCandidates = 16;

/**
 * Finds the stored parts that an edit has moved or copied. A scalar has no identity, so this compares values. Each
 * method returns all candidates that are equally likely.
 */
export class OriginFinder {
  readonly #text: string;
  /** The stored scalars that equal a new one. Removed ones come first, and then overwritten ones. */
  readonly #byValue: ReadonlyMap<unknown, StoredPart[]>;
  /** The same scalars by key and value, and the entries whose unquoted key is not a string for every reader. */
  readonly #byEntry: ReadonlyMap<unknown, StoredPart[]>;
  readonly #byKey: ReadonlyMap<unknown, StoredPart[]>;
  readonly #taggedByValue: ReadonlyMap<unknown, StoredPart[]>;
  readonly #sources = new Map<Change, readonly StoredPart[]>();
  readonly #contained = new Map<Change, readonly StoredPart[]>();
  readonly #items = new Map<StoredPart, Map<unknown, StoredPart[]>>();

  constructor(text: string, root: StoredPart, change: Change) {
    this.#text = text;
    const [values, keys] = [new Set<unknown>(), new Set<unknown>()];
    let hasCollection = false;
    const collect = ({ value, key, changes, place }: Change): void => {
      if (!isCollection(value)) values.add(identityOf(value));
      else hasCollection ||= !isSameKind(place?.value, value);
      keys.add(key);
      for (const inner of changes.values()) collect(inner);
    };
    collect(change);
    const matches = (value: unknown, { key, keyText, span }: Child): boolean => {
      if (keyText !== undefined && keys.has(key)) return true;
      return isCollection(value) ? hasCollection && span.tag !== undefined : values.has(identityOf(value));
    };
    const needsSearch = text.includes("!") || !isOneAssignment(change) || [...values].some(mayHaveSpelling);
    const byRank = groupBy(needsSearch ? findParts(root, matches) : [], rankOf);
    const found = ([] as StoredPart[]).concat(...[2, 1, 0].map((rank) => byRank.get(rank) ?? []));
    const scalars = found.filter(({ value }) => !isCollection(value));
    this.#byValue = groupBy(scalars, ({ value }) => identityOf(value));
    this.#byEntry = groupBy(scalars, ({ key, value }) => entryOf(key, value));
    this.#byKey = groupBy(
      found.filter(({ child }) => child.keyText !== undefined),
      ({ key }) => key,
    );
    this.#taggedByValue = groupBy(
      found.filter(({ span }) => span.tag !== undefined),
      ({ value }) => taggedIdentityOf(value),
    );
  }

  /** The stored parts that a scalar comes from, as a part of a collection or by itself; none if it is new. */
  ofScalar(change: Change): readonly StoredPart[] {
    const { value, key, parent, place } = change;
    const inSources =
      parent === undefined ? [] : this.ofCollection(parent).flatMap((source) => this.#in(source, change));
    const isCopy = (part: StoredPart): boolean =>
      typeof key !== "number" ||
      !this.#isWholeFloat(part) ||
      this.#continues(parent as Change, part.parent as StoredPart);
    if (inSources.length > 0) return inSources.filter(isCopy);
    const isSwapped = ({ fate }: StoredPart): boolean =>
      place !== undefined && typeof fate === "object" && isSame(fate.now, place.value);
    // As in `draft.mode = { file: draft.mode }`.
    const isWrapped = (part: StoredPart, outer = parent): boolean =>
      outer !== undefined && (outer.place === part || (outer.parent !== undefined && isWrapped(part, outer.parent)));
    const isNeighbor = (part: StoredPart): boolean =>
      part.parent === parent?.place ||
      (parent !== undefined && this.ofCollection(parent).some((source) => source === part.parent));
    const isRenamed = (part: StoredPart): boolean =>
      isNeighbor(part) || (part.isRemoved && part.fate === undefined && sharesKey(part.parent, parent));
    const keepsKey = (part: StoredPart): boolean =>
      typeof key === "number" ? part.parent === parent?.place : part.key === key;
    // Under an unrelated key, a scalar is often equal by chance.
    const hasMoved = (part: StoredPart): boolean => {
      if (isWrapped(part)) return true;
      if (!keepsKey(part) && this.#isWholeFloat(part)) return false;
      if (isSwapped(part)) return true;
      if (typeof key === "number" && typeof part.key === "number") {
        return (part.fate !== undefined && part.parent === parent?.place) || (part.isRemoved && place === undefined);
      }
      if (!part.isRemoved) return false;
      return part.key === key || (place === undefined && (isRenamed(part) || isDistinctive(value)));
    };
    const moved = firstOf(this.#byValue, identityOf(value)).filter(hasMoved);
    return best(moved, (part) => Number(part.key === key) + Number(part.parent === parent?.place));
  }

  /** The other stored collections whose parts are all in this one, as after `Object.assign()`. */
  containedIn(change: Change): readonly StoredPart[] {
    const isContained = (source: StoredPart): boolean =>
      this.#equalParts(source, partsOf(change.value)) >= source.parts.size;
    const sources = this.#contained.get(change) ?? this.#candidates(change).filter(isContained);
    this.#contained.set(change, sources);
    return sources;
  }

  /** The stored parts that have this value and a tag. */
  tagged(value: unknown): readonly StoredPart[] {
    return firstOf(this.#taggedByValue, taggedIdentityOf(value)).filter((part) => isSame(part.value, value));
  }

  /** The stored entries with a key that is not a string for every reader, and with this value. */
  ofEntry(key: string, value: unknown): readonly StoredPart[] {
    return firstOf(this.#byKey, key).filter((part) => isSame(part.value, value));
  }

  /** The stored collections that a collection is a copy of, perhaps with changes. */
  ofCollection(change: Change): readonly StoredPart[] {
    const sources = this.#sources.get(change) ?? this.#findSources(change);
    this.#sources.set(change, sources);
    return sources;
  }

  /** Whether a list has the key of a stored list, or all of its items. Lists often share some numbers by chance. */
  #continues(list: Change, stored: StoredPart): boolean {
    const isItem = typeof list.key === "number" && typeof stored.key === "number";
    return isItem || list.key === stored.key || this.containedIn(list).includes(stored);
  }

  /** As in `1.0`. Other languages would read an integer with that text as a float. */
  #isWholeFloat({ value, span }: StoredPart): boolean {
    return Number.isInteger(value) && /^[-+]?[\d_]*[.e]/i.test(this.#text.slice(span.start, span.end));
  }

  #findSources(change: Change): readonly StoredPart[] {
    const { value, place, parent, changes, key } = change;
    const outer = parent === undefined ? [] : this.ofCollection(parent).flatMap((source) => this.#in(source, change));
    if (outer.length > 0) return outer.slice(0, maxCandidates);
    const parts = partsOf(value);
    const equalParts = (source: StoredPart): number => this.#equalParts(source, parts);
    const isInPlace = isSameKind(place?.value, value) && place?.parts.size !== 0;
    const isSource = (source: StoredPart): boolean => {
      if (source.isRemoved) return !isInPlace || equalParts(source) > parts.length - changes.size;
      if (isInPlace) {
        // One changed scalar may be an assignment, even if it makes two collections equal.
        const copied = [...changes.values()].filter((inner) => this.#in(source, inner).length > 0);
        const needed = Math.min(source.parts.size, parts.length - changes.size + 2);
        return copied.length > 1 && equalParts(source) >= needed;
      }
      const shared = Array.isArray(value)
        ? equalParts(source)
        : parts.filter(([name]) => source.parts.has(name)).length;
      return shared * 2 > Math.min(parts.length, source.parts.size);
    };
    return best(this.#candidates(change).filter(isSource), (source) => {
      const isWhole = source.parts.size === parts.length;
      return 16 * equalParts(source) + 8 * Number(isWhole) + 2 * rankOf(source) + Number(source.key === key);
    });
  }

  /** The other stored collections that share the most changed entries with this one. */
  #candidates({ value, place, changes }: Change): StoredPart[] {
    const votes = new Map<StoredPart, number>();
    for (const [name, { value: item }] of changes) {
      const equal = isCollection(item) ? [] : firstOf(this.#byEntry, entryOf(name, item));
      for (const { parent: source } of [...equal, ...firstOf(this.#byKey, name)]) {
        if (source === undefined || source === place || !isSameKind(source.value, value)) continue;
        votes.set(source, (votes.get(source) ?? 0) + 1);
      }
    }
    return [...votes]
      .toSorted((a, b) => b[1] - a[1])
      .slice(0, maxCandidates)
      .map(([source]) => source);
  }

  #equalParts(source: StoredPart, parts: readonly (readonly [Key, unknown])[]): number {
    return parts.filter(([key, value]) => this.#in(source, { key, value }).length > 0).length;
  }

  /** The parts of `source` that have the key and the value. An item may have another index. */
  #in(source: StoredPart, { key, value }: Pick<Change, "key" | "value">): StoredPart[] {
    const part = source.parts.get(key ?? "");
    if (part !== undefined && isSame(part.value, value)) return [part];
    if (typeof key !== "number" || isCollection(value)) return [];
    const items =
      this.#items.get(source) ??
      groupBy(source.parts.values(), (item) => (isCollection(item.value) ? item : identityOf(item.value)));
    this.#items.set(source, items);
    return firstOf(items, identityOf(value));
  }
}

/** Whether the edit only replaces one scalar, so that nothing has moved. */
function isOneAssignment({ value, place, changes, places }: Change): boolean {
  if (place === undefined) return false;
  if (!isCollection(value)) return !isCollection(place.value);
  return changes.size === 1 && places.size === place.parts.size && [...changes.values()].every(isOneAssignment);
}

const mayHaveSpelling = (identity: unknown): boolean =>
  typeof identity === "string" ? identity.startsWith("\0") || isTypedWord(identity) : typeof identity !== "boolean";

/** Fractions and dates are rarely equal by chance. */
const isDistinctive = (scalar: unknown): boolean =>
  typeof scalar === "number" ? !Number.isInteger(scalar) : typeof scalar === "object";

/** Whether a new map has one of the first keys of a stored one. */
function sharesKey(stored: StoredPart | undefined, map: Change | undefined): boolean {
  if (stored === undefined || map === undefined || map.place !== undefined) return false;
  let left = maxCandidates;
  for (const name of stored.parts.keys()) {
    if (typeof name === "string" && map.changes.has(name)) return true;
    if (--left === 0) break;
  }
  return false;
}

const rankOf = (part: StoredPart): number => (part.isRemoved ? 2 : Number(part.fate !== undefined));

const taggedIdentityOf = (value: unknown): unknown =>
  isCollection(value) ? `\0${Object.keys(value as object).length}` : identityOf(value);

/** The items of a list have no key. */
function entryOf(key: Key | undefined, scalar: unknown): string {
  return `${typeof key === "string" ? key : ""}\0${typeof scalar}\0${String(identityOf(scalar))}`;
}

function firstOf(groups: ReadonlyMap<unknown, StoredPart[]>, key: unknown): StoredPart[] {
  return groups.get(key)?.slice(0, maxCandidates) ?? [];
}

function best(parts: readonly StoredPart[], scoreOf: (part: StoredPart) => number): StoredPart[] {
  const scores = parts.map(scoreOf);
  const highest = Math.max(...scores);
  return parts.filter((_, i) => scores[i] === highest);
}
