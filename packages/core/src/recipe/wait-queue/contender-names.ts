import { isProtectedName, kindsByMarker, type ParsedContender, parseContender } from "../../znode/contender-kinds.ts";
import { isJustWrapped } from "./sequence-counter.ts";

/** The parsed name of a znode in a wait queue. */
export interface Contender {
  /** The znode's full name, without the directory. */
  readonly name: string;
  /** The marker that precedes the sequence number in the name. */
  readonly marker: string;
  /** The sequence number that the server assigned. It is negative after the counter has wrapped. */
  readonly sequence: number;
}

/**
 * Returns the contenders among a directory's children, oldest first. A child is a contender if its name ends in one of
 * the markers and a sequence number; other children are ignored. The order stays correct when the server's sequence
 * counter wraps.
 */
export function sortContenders(names: readonly string[], ...markers: readonly string[]): Contender[] {
  const contenders: ParsedContender[] = [];
  for (const name of names) {
    const contender = parseContender(name, markers);
    if (contender !== undefined) contenders.push(contender);
  }
  return contenders.sort(contenders.some(({ sequence }) => sequence >= 0) ? bySequenceAcrossWrap : bySequence);
}

/** The contenders of any kind among the children of a recipe's path, oldest first. */
export function contendersOfAnyKind(names: readonly string[]): Contender[] {
  return sortContenders(names.filter(isProtectedName), ...kindsByMarker.keys());
}

const tenDigits = /^\d{10}$/;

/** The sequence number in a contender's name, or 0 if it has none. */
export function sequenceOf(name: string, marker: string): number {
  // Every acquire calls this, nearly always for a protected name with one sequence number.
  const digitsAt = name.length - 10;
  if (name[digitsAt - marker.length - 1] === "-" && name.endsWith(marker, digitsAt)) {
    const digits = name.slice(digitsAt);
    if (tenDigits.test(digits)) return Number(digits);
  }
  return parseContender(name, [marker])?.sequence ?? 0;
}

function bySequence(a: ParsedContender, b: ParsedContender): number {
  return a.sequence - b.sequence || a.rank - b.rank;
}

/** The server's counter is an int32, so its smallest numbers follow its largest. */
function bySequenceAcrossWrap(a: ParsedContender, b: ParsedContender): number {
  return Number(isJustWrapped(a.sequence)) - Number(isJustWrapped(b.sequence)) || bySequence(a, b);
}
