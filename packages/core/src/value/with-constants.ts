import { freezeAsConstant, isConstant } from "./constant.ts";
import { type Copies, copied, hasSymbolKeys, isRecord, isReference, isShared, needsCopy } from "./values.ts";

/**
 * A frozen copy whose parts of plain data are constants: see `isConstant()`.
 *
 * @param previous an earlier result. The copy shares those of its constants that equal the value's part at the same path.
 */
export function withConstants<T>(value: T, previous?: unknown): T {
  const known: Copies = new Map();
  matchParts(value, previous, known, new Set());
  return copied(value, freezeAndMark, known, needsCopy) as T;
}

function freezeAndMark(copy: object): object {
  return hasSymbolKeys(copy) || Object.values(copy).some(needsCopy) ? Object.freeze(copy) : freezeAsConstant(copy);
}

/**
 * Whether `previous` can serve as the copy of the value. Records each part of it that can.
 *
 * @param used the previous parts that serve as a copy. Each serves only once, so that two equal objects stay two.
 */
function matchParts(value: unknown, previous: unknown, known: Copies, used: Set<object>): boolean {
  if (!isReference(value) || !isReference(previous)) return Object.is(value, previous);
  if (value === previous) return isConstant(value);
  if (known.has(value)) return known.get(value) === previous;
  if (Object.getPrototypeOf(value) !== Object.getPrototypeOf(previous) || isShared(previous)) return false;
  known.set(value, undefined);
  let isEqual = isConstant(previous);
  // The loops continue after a difference, because later parts may be equal.
  if (Array.isArray(value) && Array.isArray(previous)) {
    isEqual &&= value.length === previous.length;
    for (let at = 0; at < value.length; at++) isEqual = matchParts(value[at], previous[at], known, used) && isEqual;
  } else if (isRecord(value) && isRecord(previous)) {
    const keys = Object.keys(value);
    const others = Object.keys(previous);
    isEqual &&= keys.length === others.length && keys.every((key, at) => key === others[at]) && !hasSymbolKeys(value);
    for (const key of keys) {
      if (isEqual || Object.hasOwn(previous, key))
        isEqual = matchParts(value[key], previous[key], known, used) && isEqual;
    }
  } else return false;
  if (!isEqual || used.has(previous)) return false;
  used.add(previous);
  known.set(value, previous);
  return true;
}
