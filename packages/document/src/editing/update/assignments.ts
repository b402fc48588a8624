import { define, isRecord, isReference } from "@quorate/core/internal";
import type { Part } from "./parts.ts";

/**
 * Sets `isAssigned` when the callback assigns to a key whose scalar is not the stored one, such as a default or the
 * fallback of `.catch()`. If the callback assigns the value that the key has already, only a setter can see that.
 */
export function observeAssignments({ draft, children }: Part): void {
  if (!isRecord(draft)) return;
  for (const [key, child] of children)
    if (!Object.is(child.stored, child.output) && !isReference(child.output)) observe(draft, key, child);
}

function observe(object: object, key: string, part: Part): void {
  const isStored = part.stored !== undefined && part.stored !== null;
  let value = part.draft;
  let wasRead = false;
  Reflect.defineProperty(object, key, {
    get() {
      wasRead = true;
      return value;
    },
    set(this: object, assigned: unknown) {
      // A clone may have copied the accessor.
      if (this === object) value = assigned;
      else define(this, key, assigned);
      // `draft.timeout = patch.timeout ?? draft.timeout` must keep the stored form.
      if (isStored && wasRead) return;
      for (let each: Part | undefined = part; each !== undefined; each = each.parent) each.isAssigned = true;
    },
  });
}
