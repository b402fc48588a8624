/**
 * Links each part of a schema's output to the stored value that it comes from. A schema has no inverse, so this is the
 * only way to keep the stored form of the parts that an `update()` leaves alone.
 *
 * @module
 */
import { define, groupBy, isRecord, isReference, treeOf } from "@quorate/core/internal";
import { type Members, member } from "../same.ts";

/** A part of a schema's output. */
export interface DraftPart {
  /** Undefined if the schema has added the part. */
  readonly stored: unknown;
  readonly output: unknown;
  /** What the callback has received: `output` with the stripped keys, at any depth. */
  readonly shown: unknown;
  /** The keys that are stored, and absent from `output`. */
  readonly strippedKeys: readonly string[];
  /** A list's items. */
  readonly items: readonly DraftPart[];
  /** An object's members that are not scalars. `partAt()` also finds the others. */
  readonly members: ReadonlyMap<string, DraftPart> | undefined;
  /** The keys without a stored value that the callback has assigned. Empty if it has assigned one only further down. */
  readonly assignedKeys: ReadonlySet<string> | undefined;
  /** The keys without a stored value that the callback has not read. A new object cannot have copied them. */
  readonly unreadKeys: ReadonlySet<string> | undefined;
  /** For a list item: its index in the stored list. */
  readonly index: number | undefined;
  /** For a list item: true if only its position links it to the stored item, although the schema may sort the list. */
  readonly isAssumed: boolean;
}

/** The draft of an `update()`, before and after its callback. */
export interface Update {
  readonly root: DraftPart;
  /** The source of each object that the callback received. */
  readonly byDraft: ReadonlyMap<unknown, DraftPart>;
  /** What the callback has read at keys without a stored value. */
  readonly readValues: ReadonlySet<unknown>;
  readonly next: unknown;
}

export interface Links extends Omit<Update, "next"> {
  /** Wraps the callback, to tell its reads of the draft from those of the library. */
  readonly observed: (change: (draft: never) => unknown) => (draft: unknown) => unknown;
}

interface Reads {
  isObserved: boolean;
  readonly values: Set<unknown>;
}

type Origin = Pick<DraftPart, "stored" | "output"> & Partial<Pick<DraftPart, "index" | "isAssumed">>;
type OpenPart = { -readonly [Key in keyof DraftPart]: DraftPart[Key] } & {
  assignedKeys: Set<string> | undefined;
  unreadKeys: Set<string> | undefined;
  readonly parent: OpenPart | undefined;
};

const none: readonly never[] = [];

function newPart({ stored, output, index, isAssumed = false }: Origin, parent?: OpenPart): OpenPart {
  return {
    stored,
    output,
    shown: output,
    strippedKeys: none,
    items: none,
    members: undefined,
    assignedKeys: undefined,
    unreadKeys: undefined,
    index,
    isAssumed,
    parent,
  };
}

export const noPart: DraftPart = newPart({ stored: undefined, output: undefined });

/** The source of a key of the schema's output. */
export function partAt({ stored, output, members }: DraftPart, key: string): DraftPart {
  if (!isRecord(output) || !Object.hasOwn(output, key)) return noPart;
  return members?.get(key) ?? newPart({ stored: member(stored, key), output: output[key] });
}

/**
 * Links a draft to the stored value. Adds the stripped keys to the draft, so that they travel with spreads and clones.
 *
 * @param draft a copy of `output` that has not been changed yet
 */
export function linkDraft(stored: unknown, output: unknown, draft: unknown): Links {
  const reads: Reads = { isObserved: false, values: new Set() };
  const byDraft = new Map<unknown, DraftPart>();
  let hasUnstoredKeys = false;

  const link = (origin: Origin, copy: unknown, parent?: OpenPart): DraftPart => {
    const part = newPart(origin, parent);
    if (!isReference(copy) || byDraft.has(copy)) return part;
    byDraft.set(copy, part);
    if (Array.isArray(part.output)) linkItems(part, part.output, copy as unknown[]);
    else if (isRecord(part.output)) linkMembers(part, part.output, copy as Members);
    return part;
  };

  const linkItems = (part: OpenPart, list: readonly unknown[], copy: readonly unknown[]): void => {
    const origins = itemOrigins(Array.isArray(part.stored) ? part.stored : [], list);
    part.items = origins.map((origin, index) => link(origin, copy[index], part));
    if (part.items.some((item) => !Object.is(item.shown, item.output)))
      part.shown = part.items.map((item) => item.shown);
  };

  const linkMembers = (part: OpenPart, object: Members, copy: Members): void => {
    const storedObject = isRecord(part.stored) ? part.stored : {};
    let members: Map<string, DraftPart> | undefined;
    const show = (key: string, value: unknown): void => {
      if (part.shown === object) part.shown = { ...object };
      define(part.shown as object, key, value);
    };
    for (const key of Object.keys(object)) {
      const isStored = Object.hasOwn(storedObject, key);
      if (isReference(object[key])) {
        const inner = link({ stored: isStored ? storedObject[key] : undefined, output: object[key] }, copy[key], part);
        (members ??= new Map()).set(key, inner);
        if (inner.shown !== inner.output) show(key, inner.shown);
      }
      if (!isStored || (storedObject[key] === null && object[key] !== null)) {
        hasUnstoredKeys = true;
        observeAssignment(part, copy, key, reads);
      }
    }
    part.members = members;
    if (storedObject === object) return;
    part.strippedKeys = Object.keys(storedObject).filter((key) => !Object.hasOwn(object, key));
    for (const key of part.strippedKeys) {
      show(key, storedObject[key]);
      define(copy, key, treeOf(storedObject[key]));
    }
  };

  const root = link({ stored, output }, draft);

  /** A literal states its values even if it equals the object that it replaces. */
  const touchLiterals = (part: DraftPart, next: unknown): void => {
    if (!isReference(next) || part.stored === part.output) return;
    if (
      part.unreadKeys !== undefined &&
      !byDraft.has(next) &&
      [...part.unreadKeys].some((key) => member(next, key) !== undefined)
    )
      touch(part as OpenPart);
    for (const [key, inner] of part.members ?? part.items.entries()) touchLiterals(inner, Reflect.get(next, key));
  };

  const observed: Links["observed"] = (change) => async (given) => {
    reads.isObserved = true;
    const result = await change(given as never);
    reads.isObserved = false;
    if (hasUnstoredKeys) touchLiterals(root, isRecord(result) || Array.isArray(result) ? result : given);
    return result;
  };

  return { root, byDraft, readValues: reads.values, observed };
}

function touch(part: OpenPart): void {
  for (let outer: OpenPart | undefined = part; outer !== undefined; outer = outer.parent)
    outer.assignedKeys ??= new Set();
}

/** No comparison can see the assignment of the value that a default has already supplied, but a setter can. */
function observeAssignment(part: OpenPart, draft: Members, key: string, reads: Reads): void {
  let value = draft[key];
  (part.unreadKeys ??= new Set()).add(key);
  Reflect.defineProperty(draft, key, {
    get() {
      if (reads.isObserved && part.unreadKeys?.delete(key) === true) reads.values.add(member(part.output, key));
      return value;
    },
    set(this: object, assigned: unknown) {
      // A clone may have copied the accessor.
      if (this === draft) value = assigned;
      else define(this, key, assigned);
      touch(part);
      part.assignedKeys?.add(key);
    },
  });
}

/** Whether each item is certainly at its stored position: it is unchanged, or a unique scalar of it is. */
function hasStoredOrder(stored: readonly unknown[], output: readonly unknown[]): boolean {
  if (stored.length !== output.length) return false;
  if (output.every((item, index) => item === stored[index])) return true;
  return Object.keys(isRecord(output[0]) ? output[0] : {}).some(
    (key) =>
      output.every((item, index) => member(item, key) === member(stored[index], key)) &&
      new Set(output.map((item) => member(item, key))).size === output.length,
  );
}

/** A schema may sort or filter a list, so its items are found by the scalars that it has not converted. */
function itemOrigins(stored: readonly unknown[], output: readonly unknown[]): Origin[] {
  if (hasStoredOrder(stored, output))
    return output.map((item, index) => ({ stored: stored[index], output: item, index }));
  const keysOf = (item: unknown): (string | undefined)[] => (isRecord(item) ? Object.keys(item) : [undefined]);
  const scalarsAt = new Map(
    keysOf(stored[0]).map((key) => [key, new Set(stored.map((item) => normalizedScalar(item, key)))]),
  );
  // Each key of the output with the stored key that has its scalars, which the schema may have renamed.
  const keys = keysOf(output[0]).flatMap((to) => {
    const froms = scalarsAt.has(to) ? [to] : [...scalarsAt.keys()].filter((key) => !keysOf(output[0]).includes(key));
    return froms
      .filter((from) => output.every((item) => scalarsAt.get(from)?.has(normalizedScalar(item, to))))
      .slice(0, 1)
      .map((from) => ({ from, to }));
  });
  const textOf = (item: unknown, side: "from" | "to"): string =>
    JSON.stringify(keys.map((key) => normalizedScalar(item, key[side])));
  const indexes = groupBy([...stored.keys()].toReversed(), (index) => textOf(stored[index], "from"));
  const twins = new Set([...indexes.values()].filter((group) => group.length > 1).flat());
  const found = output.map((item) => indexes.get(textOf(item, "to"))?.pop());
  const isFound = !found.includes(undefined);
  const origins = output.map((item, position) => {
    const index = isFound ? found[position] : stored.length === output.length ? position : undefined;
    return { stored: stored[index ?? -1], output: item, index, isAssumed: !isFound || twins.has(index ?? -1) };
  });
  return withoutShiftedPositions(origins);
}

/**
 * A schema that filters one item and adds another keeps the length, but shifts the items between them. If an item has
 * the scalar that another position stores, then the assumed positions are wrong, and only such scalars link the items.
 */
function withoutShiftedPositions(origins: Origin[]): Origin[] {
  const assumed = origins.filter(({ isAssumed, index }) => isAssumed === true && index !== undefined);
  const first = assumed[0]?.output;
  const keys = isRecord(first) ? Object.keys(first).filter((key) => typeof first[key] === "string") : [undefined];
  for (const key of keys) {
    const byStored = groupBy(assumed, ({ stored }) => normalizedScalar(stored, key));
    const byOutput = groupBy(assumed, ({ output }) => normalizedScalar(output, key));
    const sourceOf = ({ output }: Origin): Origin | undefined => {
      const scalar = normalizedScalar(output, key);
      const isUnique = scalar !== "" && byStored.get(scalar)?.length === 1 && byOutput.get(scalar)?.length === 1;
      return isUnique ? byStored.get(scalar)?.[0] : undefined;
    };
    if (assumed.every((origin) => (sourceOf(origin) ?? origin) === origin)) continue;
    return origins.map((origin) => {
      const source = origin.isAssumed === true ? sourceOf(origin) : origin;
      return { ...origin, stored: source?.stored, index: source?.index };
    });
  }
  return origins;
}

/** Ignores the conversions that schemas often apply to a name: coercion, trimming, case and `new URL()`. */
export function normalizedScalar(item: unknown, key?: string): string {
  const value = key === undefined ? item : member(item, key);
  return isReference(value) && !(value instanceof URL) ? "" : String(value).trim().toLowerCase().replace(/\/$/, "");
}
