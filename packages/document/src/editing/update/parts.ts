import { hasToJson, isRecord, isReference } from "@quorate/core/internal";
import type { Path } from "../editor.ts";
import { isSame } from "../same.ts";

/** The stored value, the schema's output and the draft at one path, before the callback has run. */
export interface Part {
  /** Undefined if the schema has supplied the part, or has made it of a larger stored value. */
  readonly stored: unknown;
  readonly output: unknown;
  readonly draft: unknown;
  readonly parent: Part | undefined;
  /** By key or index. */
  children: ReadonlyMap<string, Part>;
  /** Whether it contains stored data that the draft lacks: a stripped key, or the digits of a long integer. */
  hidesData: boolean;
  /** Whether it contains an assignment that no comparison can see. See `observeAssignments()`. */
  isAssigned: boolean;
}

/** The part of a value that is new. */
export const noPart: Part = {
  stored: undefined,
  output: undefined,
  draft: undefined,
  parent: undefined,
  children: new Map(),
  hidesData: false,
  isAssigned: false,
};

export function partAt({ children }: Part, key: PropertyKey): Part {
  return children.get(String(key)) ?? noPart;
}

export function isUnchanged({ isAssigned, output }: Part, next: unknown): boolean {
  return !isAssigned && isSame(output, next);
}

export function hasStrippedKeys({ stored, output }: Part): boolean {
  if (stored === output || !isRecord(stored) || !isRecord(output)) return false;
  return Object.keys(stored).some((key) => !Object.hasOwn(output, key));
}

/** Whether the output has no keys or items that correspond to the stored ones. A stored null counts as absent. */
export function isReshaped({ stored, output }: Part): boolean {
  return stored !== undefined && stored !== null && !isAligned(stored, output);
}

/** Whether both are objects, or lists of one length. */
export function isAligned(first: unknown, second: unknown): boolean {
  if (Array.isArray(first)) return Array.isArray(second) && first.length === second.length;
  return isRecord(first) && isRecord(second);
}

/** Whether it is a list or an object that is written entry by entry. */
export function isContainer(value: unknown): value is object {
  return Array.isArray(value) || (isRecord(value) && !hasToJson(value));
}

export function childOf(value: unknown, key: string): unknown {
  return isReference(value) && Object.hasOwn(value, key) ? Reflect.get(value, key) : undefined;
}

export function pathOf(part: Part): Path {
  const { parent } = part;
  if (parent === undefined) return [];
  const [key = ""] = [...parent.children].find(([, child]) => child === part) ?? [];
  return [...pathOf(parent), Array.isArray(parent.output) ? Number(key) : key];
}
