import { types } from "node:util";
import { isRecord } from "@quorate/core/internal";
import { type Child, isSame, member, partnersOf, type Span } from "@quorate/document";

export type Key = string | number;

/** A value of the stored document, together with its text. */
export class StoredPart {
  readonly value: unknown;
  /** The entry or item. For a merged key, this is the entry of the merged map. */
  readonly child: Child;
  /** The value's text. For an alias, this is the text at the anchor. */
  readonly span: Span;
  readonly parent: StoredPart | undefined;
  readonly key: Key | undefined;
  /** What the edit does to the value's place; undefined if the value stays there. */
  fate: "removed" | { readonly now: unknown } | undefined;
  #parts: Map<Key, StoredPart> | undefined;

  constructor(value: unknown, child: Child, parent?: StoredPart, key?: Key) {
    this.value = value;
    this.child = child;
    this.span = child.span.target ?? child.span;
    this.parent = parent;
    this.key = key;
  }

  get parts(): ReadonlyMap<Key, StoredPart> {
    if (this.#parts !== undefined) return this.#parts;
    this.#parts = new Map();
    for (const [key, child] of childrenOf(this.span, this.value)) {
      this.#parts.set(key, new StoredPart(partAt(this.value, key), child, this, key));
    }
    return this.#parts;
  }

  /** Whether the edit removes the value, or a collection around it. */
  get isRemoved(): boolean {
    const { fate, parent } = this;
    if (fate !== undefined || parent === undefined) return fate === "removed";
    const isReplaced = typeof parent.fate === "object" && !isSameKind(parent.value, parent.fate.now);
    return isReplaced || parent.isRemoved;
  }

  /** The stored part whose place each part of `now` takes. */
  placesOf(now: unknown): Map<Key, StoredPart> {
    const places = new Map<Key, StoredPart>();
    if (!isSameKind(this.value, now)) return places;
    const partners = Array.isArray(now) ? partnersOf(this.value as unknown[], now) : undefined;
    for (const [key] of partsOf(now)) {
      const place = this.parts.get(partners === undefined ? key : (partners[key as number] ?? -1));
      if (place !== undefined) places.set(key, place);
    }
    return places;
  }
}

/** Finds the stored parts that `matches` selects. A large document gets no `StoredPart` for most others. */
export function findParts(root: StoredPart, matches: (value: unknown, child: Child) => boolean): StoredPart[] {
  const found: StoredPart[] = [];
  const path: Key[] = [];
  const visit = (value: unknown, child: Child): void => {
    if (matches(value, child)) found.push(path.reduce((part, key) => part.parts.get(key) as StoredPart, root));
    if (!isCollection(value)) return;
    for (const [key, inner] of childrenOf(child.span.target ?? child.span, value)) {
      path.push(key);
      visit(partAt(value, key), inner);
      path.pop();
    }
  };
  visit(root.value, root.child);
  return found;
}

function childrenOf(span: Span, value: unknown): Iterable<readonly [Key, Child]> {
  if (Array.isArray(value)) return span.children.entries();
  return isRecord(value) ? entriesIn(span) : [];
}

/** A map's own entries, and those of its merge keys. */
function entriesIn({ children }: Span): Map<string, Child> {
  const entries = new Map<string, Child>();
  for (const child of children) if (child.key !== undefined) entries.set(child.key, child);
  for (const { isMerge, span } of children) {
    if (isMerge !== true) continue;
    const merged = span.target ?? span;
    for (const source of merged.kind === "list" ? merged.children.map((item) => item.span) : [merged]) {
      for (const [key, child] of entriesIn(source.target ?? source)) if (!entries.has(key)) entries.set(key, child);
    }
  }
  return entries;
}

export const isCollection = (value: unknown): boolean => Array.isArray(value) || isRecord(value);

export const isSameKind = (a: unknown, b: unknown): boolean =>
  Array.isArray(a) ? Array.isArray(b) : isRecord(a) && isRecord(b);

export function partsOf(value: unknown): (readonly [Key, unknown])[] {
  if (Array.isArray(value)) return [...value.entries()];
  // Object.entries() is much slower for an object without a prototype.
  return isRecord(value) ? Object.keys(value).map((key) => [key, value[key]]) : [];
}

function partAt(value: unknown, key: Key): unknown {
  return Array.isArray(value) ? value[key as number] : member(value, String(key));
}

/** Equal scalars have the same identity, as keys of a `Map`. */
export function identityOf(scalar: unknown): unknown {
  if (typeof scalar !== "object" || scalar === null) return scalar;
  return `\0${types.isDate(scalar) ? scalar.getTime() : JSON.stringify(scalar)}`;
}

/** A part of the new value that differs from the stored one. */
export interface Change {
  readonly value: unknown;
  /** The stored part whose place it takes. */
  readonly place: StoredPart | undefined;
  readonly parent: Change | undefined;
  readonly key: Key | undefined;
  /** The parts of a collection that differ. */
  readonly changes: ReadonlyMap<Key, Change>;
  /** The places of a collection's parts, changed or not. */
  readonly places: ReadonlyMap<Key, StoredPart>;
}

const none: ReadonlyMap<Key, never> = new Map<Key, never>();

/** Compares a value with the one in its place, and records the fate of the stored parts. */
export function changeOf(value: unknown, place: StoredPart | undefined, parent?: Change, key?: Key): Change {
  const places = place?.placesOf(value) ?? none;
  if (place !== undefined) {
    place.fate = { now: value };
    const taken = new Set(places.values());
    for (const part of place.parts.values()) if (!taken.has(part)) part.fate = "removed";
  }
  if (!isCollection(value)) return { value, place, parent, key, changes: none, places };
  const changes = new Map<Key, Change>();
  const change: Change = { value, place, parent, key, changes, places };
  for (const [name, item] of partsOf(value)) {
    const inner = places.get(name);
    if (inner === undefined || !isSame(inner.value, item)) changes.set(name, changeOf(item, inner, change, name));
  }
  return change;
}
