import { isRecord } from "@quorate/core/internal";
import { isSame, member } from "@quorate/document";
import { maxCandidates, type OriginFinder } from "./origin-finder.ts";
import { type Change, isCollection, isSameKind, type StoredPart } from "./stored-parts.ts";
import { isSwitchWord } from "./yaml-spelling.ts";

/** A stored part that a new value replaces. */
export interface Predecessor {
  readonly part: StoredPart;
  /** False if the value may as well belong to a new map or list. */
  readonly isCertain: boolean;
}

/** Finds the stored part that an assignment replaces, even if the edit also moves a collection around it. */
export class PredecessorFinder {
  readonly #origins: OriginFinder;
  readonly #found = new Map<Change, readonly Predecessor[]>();
  readonly #removed = new Map<Change, readonly StoredPart[]>();

  constructor(origins: OriginFinder) {
    this.#origins = origins;
  }

  of(change: Change): readonly Predecessor[] {
    const found = this.#found.get(change) ?? this.#find(change);
    this.#found.set(change, found);
    return found;
  }

  #find(change: Change): readonly Predecessor[] {
    const { value, key, parent, place } = change;
    if (parent === undefined || key === undefined) return place ? [{ part: place, isCertain: true }] : [];
    const isItem = typeof key === "number";
    const sources = isCollection(value) ? this.#origins.ofCollection(change) : [];
    const moved = sources.filter((source) => source.isRemoved || (isItem && source.fate !== undefined));
    if (moved.length > 0 && (isItem || place === undefined)) {
      return moved.map((part) => ({ part, isCertain: isSameEntity(part, value) }));
    }
    const inherited = this.of(parent).flatMap(({ part: outer, isCertain }) => {
      const part = outer === parent.place ? place : outer.parts.get(key);
      if (part === undefined) return [];
      return [{ part, isCertain: isCertain && (!isItem || isSameItem(part, change)) }];
    });
    if (inherited.length > 0 || !isCollection(value)) return inherited;
    const copied = sources.filter((source) => isRecord(value) && isMostlyKept(plainEntries(source), value));
    const renamed = this.#removedFrom(parent).filter((part) => hasSameKeys(part, value));
    return [...copied, ...renamed].map((part) => ({ part, isCertain: false }));
  }

  #removedFrom(change: Change): readonly StoredPart[] {
    const removed =
      this.#removed.get(change) ??
      [...(change.place?.parts.values() ?? [])].filter(({ fate }) => fate === "removed").slice(0, maxCandidates);
    this.#removed.set(change, removed);
    return removed;
  }
}

/** An item has no key, so its position alone does not show that it is the stored item with changes. */
function isSameItem(part: StoredPart, { value, parent }: Change): boolean {
  if (isRecord(value)) return isSameEntity(part, value);
  const list = parent?.value as readonly unknown[];
  const stored = part.parent?.value as readonly unknown[];
  if (part.parent === parent?.place) return parent?.changes.size === 1;
  return list.length === stored.length && stored.every((item, i) => i === part.key || isSame(item, list[i]));
}

/** The first plain entry usually is the name, so it must stay. */
function isSameEntity(part: StoredPart, value: unknown): boolean {
  if (!isRecord(value)) return true;
  const entries = plainEntries(part);
  return isMostlyKept(entries.slice(0, 1), value) && isMostlyKept(entries, value);
}

/** The scalars that identify a map: those that have no tag and are not switches. */
function plainEntries({ parts }: StoredPart): StoredPart[] {
  const isSwitch = (value: unknown): boolean => typeof value === "boolean" || isSwitchWord(value);
  return [...parts.values()].filter(
    ({ value, span }) => !isCollection(value) && span.tag === undefined && !isSwitch(value),
  );
}

function isMostlyKept(entries: readonly StoredPart[], map: unknown): boolean {
  return entries.filter(({ key, value }) => isSame(value, member(map, String(key)))).length * 2 >= entries.length;
}

function hasSameKeys(part: StoredPart, value: unknown): boolean {
  if (!isRecord(value) || !isSameKind(part.value, value)) return false;
  const keys = Object.keys(value);
  return keys.length === part.parts.size && keys.every((key) => part.parts.has(key));
}
