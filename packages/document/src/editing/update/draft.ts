/**
 * Rule 1: the draft is the schema's output.
 *
 * @module
 */
import { isRecord, isReference } from "@quorate/core/internal";
import { observeAssignments } from "./assignments.ts";
import { childOf, hasStrippedKeys, isContainer, isReshaped, noPart, type Part } from "./parts.ts";

/** Links each part of a draft to its stored value. */
export class Draft {
  readonly root: Part;
  readonly #partsByObject = new Map<unknown, Part>();
  /** An object that hides data has a symbol of its own as a key. A spread copies it, and no loop sees it. */
  readonly #partsByMark = new Map<symbol, Part>();

  /** @param draft a copy of `output`, for the callback */
  constructor(stored: unknown, output: unknown, draft: unknown) {
    this.root = this.#link(stored, output, draft, undefined);
  }

  /** Calls the callback with the draft. */
  run(change: (draft: never) => unknown): unknown {
    if (this.root.stored !== this.root.output) for (const part of this.objects()) observeAssignments(part);
    return change(this.root.draft as never);
  }

  /** The parts that are objects, lists or instances. */
  objects(): Iterable<Part> {
    return this.#partsByObject.values();
  }

  /** Undefined unless the value is an object of the draft. */
  partOf(value: unknown): Part | undefined {
    return this.#partsByObject.get(value);
  }

  /** The parts that hide data and were spread into the value, in that order. A part of the draft is its own original. */
  originalsOf(value: unknown): Part[] {
    if (this.#partsByMark.size === 0 || !isRecord(value)) return [];
    const parts = Object.getOwnPropertySymbols(value).map((mark) => this.#partsByMark.get(mark));
    return parts.filter((part) => part !== undefined);
  }

  #link(stored: unknown, output: unknown, draft: unknown, parent: Part | undefined): Part {
    const hidesData = typeof stored === "bigint" && typeof output === "number";
    const part: Part = { stored, output, draft, parent, children: noPart.children, hidesData, isAssigned: false };
    // A circular output has some objects twice.
    if (!isReference(draft) || this.#partsByObject.has(draft)) return part;
    this.#partsByObject.set(draft, part);
    if (!isContainer(output)) return part;

    const counterpart = isReshaped(part) ? undefined : stored;
    const children = new Map<string, Part>();
    for (const key of Object.keys(output)) {
      const child = this.#link(childOf(counterpart, key), childOf(output, key), childOf(draft, key), part);
      children.set(key, child);
      part.hidesData ||= child.hidesData;
    }
    part.children = children;
    part.hidesData ||= hasStrippedKeys(part);
    if (part.hidesData && isRecord(draft)) {
      const mark = Symbol("quorate.origin");
      this.#partsByMark.set(mark, part);
      Reflect.set(draft, mark, true);
    }
    return part;
  }
}
