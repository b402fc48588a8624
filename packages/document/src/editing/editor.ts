import { isRecord } from "@quorate/core/internal";
import { EditError } from "./errors.ts";
import { assertExact, type InexactNumbers, numbersIn, withDistinctIntegers } from "./exact-numbers.ts";
import { type Origins, withComments, withMoves } from "./moved-items.ts";
import { isSame, type Members, partnersOf } from "./same.ts";
import { beginsLine, commentAfter, lineAfter, lineBegin, marginAt, marginOf, type Splice, spliced } from "./splices.ts";
import type { Child, SourceText, Span, Style, Syntax } from "./syntax.ts";

/** Records the splices that turn `before` into `after`, touching only the parts that differ. @throws EditError */
export function edit(editing: Editing, span: Span, before: unknown, after: unknown, path: Path, parent?: Span): void {
  if (isSame(before, after) || (span.isAlias === true && editing.keepsAliases)) return;
  const { text, splices } = editing;
  if (isReplaced(editing, span, before, after)) {
    const { start, end } = span;
    const style = { like: text.slice(start, end), indentation: marginAt(text, start), isInFlow: parent?.isInFlow };
    const keptTag = text[start] === "!" ? undefined : span.tag;
    splices.push({ start, end, text: written(editing, after, path, { ...style, keptTag }) });
  } else if (isRecord(after)) {
    // A document with only comments reads as null.
    editChildren(editing, span, entriesOf(editing, span, isRecord(before) ? before : {}, after, path), path);
  } else editList(editing, span, before as Items, after as Items, path);
}

function editChildren(editing: Editing, span: Span, wanted: readonly Wanted[], path: Path): void {
  (span.layout === "flow" ? editFlow : editBlock)(editing, span, wanted, path);
}

function isReplaced({ text, syntax }: Editing, span: Span, before: unknown, after: unknown): boolean {
  const isMapStill = span.kind === "map" && isRecord(after) && (isRecord(before) || span.children.length === 0);
  const isListStill = span.kind === "list" && Array.isArray(before) && Array.isArray(after);
  if (!isMapStill && !isListStill) return true;
  // Only tables have headers.
  if (isListStill && span.children[0]?.isSection === true && !after.some(isRecord)) return true;
  const isEmptied = Object.keys(after as object).length === 0;
  if (span.layout === "block") {
    // A dash needs something on its line, so an item that keeps nothing is written again.
    const stays = ({ key }: Child): boolean => key === undefined || Object.hasOwn(after as object, key);
    if (countAfterDash(text, span, stays) === -1) return true;
    // An emptied block disappears with its lines, unless it has its own header.
    const hasHeader = span.insertAt !== undefined && span.insertAt.opening === undefined && span.children.length > 0;
    return isEmptied && !hasHeader;
  }
  const hasComments = syntax.hasComments && text.slice(span.start, span.end).includes("#");
  return (isEmptied || span.children.length === 0) && !hasComments;
}

/** The number of entries between a dash and the first entry or comment line that stays; -1 if nothing stays. */
function countAfterDash(text: string, { start, children }: Span, stays: (child: Child) => boolean): number {
  if (children.length === 0 || beginsLine(text, start)) return 0;
  return children.findIndex(
    (child, i) => stays(child) || startWithComments(text, children[i - 1]?.end ?? start, child) < child.start,
  );
}

function entriesOf(editing: Editing, span: Span, before: Members, after: Members, path: Path): Wanted[] {
  const wanted: Wanted[] = [];
  // If a key appears twice, the last one counts.
  const last = new Map(span.children.map((child) => [child.key, child]));
  for (const child of span.children) {
    const { key } = child;
    // A merge key is not part of the value.
    if (key === undefined) wanted.push({ kind: "kept", child });
    else if (Object.hasOwn(after, key)) {
      const isRead = last.get(key) === child;
      wanted.push(
        isRead ? changed(editing, span, child, before[key], after[key], [...path, key]) : { kind: "kept", child },
      );
    }
  }
  for (const [key, value] of Object.entries(after)) {
    // A key that has no entry in the text comes from a merge key.
    const isFromMergeKey = Object.hasOwn(before, key);
    if (last.has(key) || (isFromMergeKey && (editing.keepsAliases || isSame(before[key], value)))) continue;
    wanted.push({ kind: "new", key, value });
  }
  return wanted;
}

function editList(editing: Editing, span: Span, before: Items, after: Items, path: Path): void {
  const { children } = span;
  const partners =
    editing.inexact.ambiguous.size === 0
      ? partnersOf(before, after)
      : partnersOf(withDistinctIntegers(before), withDistinctIntegers(after));
  const kept = new Set(partners);
  const removed = before.filter((_, i) => !kept.has(i));
  if (removed.length > 0) assertUnambiguous(editing, before, removed, path);
  // Numbers that are equal only in JavaScript do not show which text has moved.
  const isAmbiguous = (number: number): boolean => editing.inexact.ambiguous.has(number);
  const movesText = editing.movesText && span.hasMovableItems === true && ![...numbersIn(before)].some(isAmbiguous);
  const origins = movesText ? withMoves(before, after, partners) : partners;
  if (origins !== partners) return reorder(editing, span, before, after, origins, path);
  const wanted = after.map((value, i): Wanted => {
    const partner = partners[i];
    if (partner === undefined) return { kind: "new", key: undefined, value };
    return changed(editing, span, children[partner] as Child, before[partner], value, [...path, i]);
  });
  editChildren(editing, span, wanted, path);
}

/** The remaining items of a block list exchange their text. The lines between them stay in place. */
function reorder(editing: Editing, span: Span, before: Items, after: Items, origins: Origins, path: Path): void {
  const kept = new Set(origins);
  const children = withComments(editing.text, span).map((item, i) => (kept.has(i) ? item : span.children[i]) as Child);
  const places = children.filter((_, i) => kept.has(i)).toReversed();
  const wanted = origins.map((from, i): Wanted => {
    if (from === undefined) return { kind: "new", key: undefined, value: after[i] };
    const [item, source, place] = [span.children[from], children[from], places.pop()] as [Child, Child, Child];
    // Changes inside the item must move with its text.
    const inner: Editing = { ...editing, splices: [] };
    const result = changed(inner, span, item, before[from], after[i], [...path, i]);
    editBlock(inner, { ...span, children: [item] }, [result], path);
    const text = spliced(editing.text, inner.splices, source.start, source.end + 1);
    editing.splices.push({ start: place.start, end: place.end + 1, text });
    return { kind: "kept", child: place };
  });
  editBlock(editing, { ...span, children }, wanted, path);
}

/**
 * Two long numbers in a list can decode to the same JavaScript number. If the caller removes one of them, this rejects
 * the edit, because it might remove the other from the text.
 */
function assertUnambiguous({ inexact }: Editing, before: Items, removed: Items, path: Path): void {
  if (inexact.ambiguous.size === 0) return;
  for (const number of numbersIn(removed)) {
    if (!inexact.ambiguous.has(number)) continue;
    if (before.filter((item) => numbersIn(item).has(number)).length > 1) {
      throw new EditError("contains different numbers that are equal in JavaScript", path);
    }
  }
}

type Items = readonly unknown[];

function changed(editing: Editing, parent: Span, child: Child, before: unknown, value: unknown, path: Path): Wanted {
  const { span } = child;
  if (isSame(before, value) || (span.isAlias === true && editing.keepsAliases)) return { kind: "kept", child };
  if (span.isFixed === true) throw new EditError("cannot be edited in place", path);
  // A block's lines determine its type, so the entry is replaced as a whole.
  const isBlock = span.layout === "block" || (parent.layout === "block" && typeof value === "object" && value !== null);
  if (isBlock && isReplaced(editing, span, before, value)) return { kind: "replaced", child, value };
  edit(editing, span, before, value, path, parent);
  return { kind: "kept", child };
}

export type Path = readonly PropertyKey[];

/** A document that is being changed. */
export interface Editing extends Strategy {
  readonly text: string;
  readonly syntax: Syntax;
  /** One step of indentation. */
  readonly step: string;
  readonly inexact: InexactNumbers;
  /** Undefined if moved values are written like new ones. */
  readonly source?: SourceText | undefined;
  /** The changes so far. */
  readonly splices: Splice[];
}

/** The choices whose effect is known only after the result is decoded. */
export interface Strategy {
  /**
   * If true, values that come from an alias or a merge key are expected to change at their source. If false, they are
   * written out explicitly.
   */
  readonly keepsAliases: boolean;
  /** If false, moved items are written like new ones. */
  readonly movesText: boolean;
  /** If true, new strings of several lines are quoted on one line. */
  readonly quotesLines: boolean;
}

/** One child of a list or a map after the edit. */
export type Wanted =
  /** The child stays where it is, and may have been edited. */
  | { readonly kind: "kept"; readonly child: Child }
  /** New text replaces the old child. */
  | { readonly kind: "replaced"; readonly child: Child; readonly value: unknown }
  | { readonly kind: "new"; readonly key: string | undefined; readonly value: unknown };

/** The text of a new value. @throws EditError */
function written(
  { syntax, step, inexact, quotesLines, source }: Editing,
  value: unknown,
  path: Path,
  style: Omit<Style, "step">,
  write: (spelled: unknown, style: Style) => string = (spelled, complete) => syntax.inline(spelled, complete),
): string {
  assertExact(value, inexact.all, path);
  const spelled = source === undefined ? value : source.valueAt(path, value, style.keptTag);
  try {
    return write(spelled, { ...style, step, quotesLines });
  } catch (error) {
    throw new EditError(error instanceof EditError ? error.message : "cannot be written in this format", path);
  }
}

/** Edits a block: inserts new lines next to the existing ones, and deletes the lines of removed children. */
function editBlock(editing: Editing, span: Span, wanted: readonly Wanted[], path: Path): void {
  const { text, splices } = editing;
  const items = wanted.map(reinsertIfScattered);
  const kept = new Set(items.flatMap((item) => (item.kind === "new" ? [] : [item.child])));
  // These entries are removed as one.
  const leading = countAfterDash(text, span, (child) => kept.has(child));
  if (leading === -1 && span.kind === "list" && wanted[0]?.kind === "new") {
    // A nested list keeps none of its items, so its first new item takes the position after the outer dash.
    const replaced: Wanted = { kind: "replaced", child: span.children[0] as Child, value: wanted[0].value };
    return editBlock(editing, span, wanted.with(0, replaced), path);
  }
  for (const [i, child] of span.children.entries()) {
    if (kept.has(child) || i < leading - 1) continue;
    remove(editing, i < leading ? { ...child, start: span.start } : child, span.children[i + 1], path);
  }
  // Entries cannot follow a section, so they come after the last line. Items keep their position in the list.
  const isList = span.kind === "list";
  const siblings = span.children.filter(({ isSection }) => isList || isSection !== true);
  let previous = isList ? undefined : siblings.at(-1);
  const first: string[] = [];
  for (const [i, item] of items.entries()) {
    if (item.kind !== "new" && isList) previous = item.child;
    if (item.kind === "kept") continue;
    const key = item.kind === "new" ? item.key : item.child.key;
    const sibling = item.kind === "new" ? (previous ?? siblings[0]) : item.child;
    // Sibling map entries are unrelated, so their style is not copied.
    const copiesStyle = item.kind === "replaced" || key === undefined;
    const lines = linesOf(editing, span, { key, value: item.value, sibling, copiesStyle }, [...path, key ?? i]);
    if (item.kind === "replaced") splices.push(replaceChild(editing, item.child, lines));
    else if (sibling === undefined) first.push(lines);
    else splices.push(previous === undefined ? linesBefore(text, sibling, lines) : linesAfter(text, previous, lines));
  }
  if (first.length === 0) return;
  if (span.insertAt === undefined) throw new EditError("has no position where a new entry can be inserted", path);
  const { at, opening = "", closing = "" } = span.insertAt;
  splices.push({ start: at, end: at, text: `${opening}${first.join("\n")}\n${closing}`, isSection: opening !== "" });
}

/**
 * A child that has a header, or whose lines are not contiguous, cannot be replaced in place. It is removed and added
 * again.
 */
function reinsertIfScattered(item: Wanted): Wanted {
  if (item.kind !== "replaced") return item;
  const { child, value } = item;
  const isScattered = child.isSection === true || (child.more ?? []).length > 0;
  return isScattered ? { kind: "new", key: child.key, value } : item;
}

interface NewLines {
  readonly key: string | undefined;
  readonly value: unknown;
  readonly sibling: Child | undefined;
  readonly copiesStyle: boolean;
}

function linesOf(editing: Editing, parent: Span, { key, value, sibling, copiesStyle }: NewLines, path: Path): string {
  const { text, syntax } = editing;
  const style = {
    like: sibling && copiesStyle ? text.slice(sibling.span.start, sibling.span.end) : undefined,
    sibling: sibling && text.slice(sibling.start, sibling.end),
    omitsKey: copiesStyle && sibling?.colon !== undefined,
    keyText: key === undefined ? undefined : editing.source?.keyAt(path),
  };
  const lines = written(editing, value, path, style, (spelled, complete) =>
    syntax.lines(key, spelled, parent, complete),
  );
  const margin = sibling === undefined ? "" : marginOf(text, sibling.start);
  return lines.replaceAll(/\n(?!\n|$)/g, () => `\n${margin}`);
}

/**
 * Replaces a child. A trailing comment belongs either to a removed line or to the key; a key's comment is kept on the
 * first line.
 */
function replaceChild({ text, syntax }: Editing, child: Child, lines: string): Splice {
  const { end, span } = child;
  const start = child.colon ?? child.start;
  const comment = syntax.hasComments ? commentAfter(text, end) : "";
  const [first = "", ...others] = lines.split("\n");
  const afterQuotedKey = text.slice(start, span.start).replace(/^(?:"(?:[^"\\]|\\.)*"|'[^']*')/, "");
  const beforeValue = /(?:^-|:)(?: +[&!]\S*)*(\s+#.*)/s.exec(afterQuotedKey)?.[1] ?? "";
  const remark = beforeValue.trimEnd() + (span.kind === "scalar" || span.layout === "flow" ? comment.trimEnd() : "");
  return { start, end: end + comment.length, text: [first + remark, ...others].join("\n") };
}

function linesAfter(text: string, previous: Child, lines: string): Splice {
  const at = lineAfter(text, Math.max(previous.end, ...(previous.more ?? []).map(({ end }) => end)));
  const begin = lineBegin(text, previous.start);
  const isApart = previous.isSection === true && /\n\r?\n$/.test(text.slice(Math.max(0, begin - 3), begin));
  return { start: at, end: at, text: `${isApart ? "\n" : ""}${marginOf(text, previous.start)}${lines}\n` };
}

function linesBefore(text: string, next: Child, lines: string): Splice {
  const margin = marginOf(text, next.start);
  if (!beginsLine(text, next.start)) return { start: next.start, end: next.start, text: `${lines}\n${margin}` };
  const at = lineBegin(text, next.start);
  return { start: at, end: at, text: `${margin}${lines}\n` };
}

function remove({ text, splices }: Editing, child: Child, next: Child | undefined, path: Path): void {
  for (const { start, end } of [child, ...(child.more ?? [])]) {
    if (beginsLine(text, start)) {
      const last = lineAfter(text, end);
      // The blank lines after a section separate it from the next one.
      const blank = child.isSection === true ? (/^(?:[ \t]*\r?\n)*/.exec(text.slice(last))?.[0].length ?? 0) : 0;
      splices.push({ start: lineBegin(text, start), end: last + blank, text: "" });
    }
    // An item's first entry shares a line with the dash, so the next entry moves up.
    else if (next !== undefined) splices.push({ start, end: startWithComments(text, end, next), text: "" });
    else throw new EditError("cannot be removed in place", child.key === undefined ? path : [...path, child.key]);
  }
}

/** The start of `next`, or of the first comment line between `from` and `next`. */
function startWithComments(text: string, from: number, next: Child): number {
  const comment = /\n[ \t]*(?=#)/.exec(text.slice(from, next.start));
  return comment === null ? next.start : from + comment.index + comment[0].length;
}

/** Edits a bracketed collection: inserts new children, and deletes removed ones with their commas. */
function editFlow(editing: Editing, span: Span, wanted: readonly Wanted[], path: Path): void {
  const { text, splices } = editing;
  const kept = new Set(wanted.flatMap((item) => (item.kind === "new" ? [] : [item.child])));
  removeOthers(editing, span, kept);
  const first = span.children.find((child) => kept.has(child));
  let previous: Child | undefined;
  let leading = "";
  for (const [i, item] of wanted.entries()) {
    if (item.kind === "replaced") throw new EditError("cannot be edited in place", [...path, item.child.key ?? i]);
    if (item.kind === "kept") {
      previous = item.child;
      continue;
    }
    const sibling = previous ?? first ?? span.children.at(-1);
    const gap = gapBeside(editing, span, sibling);
    // Sibling map entries are unrelated, so their style is not copied.
    const like = sibling && item.key === undefined ? text.slice(sibling.span.start, sibling.span.end) : undefined;
    const indentation = gap.includes("\n") ? gap.slice(gap.lastIndexOf("\n") + 1) : undefined;
    const name = item.key === undefined ? "" : nameBeside(editing, item.key, sibling, path);
    const style = { like, indentation, isInFlow: span.isInFlow };
    const entry = name + written(editing, item.value, [...path, item.key ?? i], style);
    if (previous !== undefined) splices.push(...entryAfter(editing, span, previous, gap, entry));
    else if (first !== undefined) leading += `${entry},${gap}`;
    else leading += leading === "" ? `${gapBefore(text, span, span.children[0])}${entry}` : `,${gap}${entry}`;
  }
  const at = first?.start ?? span.start + 1;
  if (leading !== "") splices.push({ start: at, end: at, text: leading });
}

/** Inserts an entry after `previous`, and keeps a trailing comment with `previous`. */
function entryAfter(editing: Editing, { end }: Span, previous: Child, gap: string, entry: string): Splice[] {
  const { text, syntax } = editing;
  const comma = commaAfter(editing, previous.end, end);
  const from = comma === undefined ? previous.end : comma + 1;
  const comment = syntax.hasComments ? commentAfter(text, from) : "";
  if (comment === "" || !gap.includes("\n"))
    return [{ start: previous.end, end: previous.end, text: `,${gap}${entry}` }];
  const at = from + comment.length;
  if (comma !== undefined) return [{ start: at, end: at, text: `${gap}${entry},` }];
  // An earlier new entry has added the comma after `previous`.
  if (editing.splices.at(-1)?.start === at) return [{ start: at, end: at, text: `,${gap}${entry}` }];
  return [
    { start: previous.end, end: previous.end, text: "," },
    { start: at, end: at, text: gap + entry },
  ];
}

/** Formats the name with the sibling's spacing: `"a":1` or `"a": 1`. */
function nameBeside({ text, syntax, source }: Editing, key: string, sibling: Child | undefined, path: Path): string {
  const sign = /\s*[:=]\s*$/;
  const found = sibling && sign.exec(text.slice(sibling.start, sibling.span.start))?.[0];
  const keyText = source?.keyAt([...path, key]);
  const name = keyText === undefined ? syntax.name(key) : `${keyText}: `;
  if (found === undefined) return name;
  // In YAML, only a quoted key may lack the space after its colon.
  if (found.endsWith(":") && !name.startsWith('"')) return name;
  return name.replace(sign, () => found);
}

function gapBefore(text: string, { start }: Span, child: Child | undefined): string {
  const before = text.slice(start + 1, child?.start ?? start + 1);
  return before.slice(before.trimEnd().length);
}

/** The space between a comma and the child after it. */
function gapBeside({ text, syntax }: Editing, span: Span, sibling: Child | undefined): string {
  if (sibling === undefined) return "";
  const { children } = span;
  // The first child may be closer to its bracket than the others are to their commas.
  const measured = sibling === children[0] ? (children[1] ?? sibling) : sibling;
  const gap = gapBefore(text, span, measured);
  if (children.length > 1 || gap !== "") return gap;
  const isSpacious = sibling.key === undefined ? syntax.hasComments : /\s/.test(text[sibling.span.start - 1] ?? "");
  return isSpacious ? " " : "";
}

function removeOthers(editing: Editing, { kind, children, start, end }: Span, kept: ReadonlySet<Child>): void {
  const { text, syntax, splices } = editing;
  let survivor: Child | undefined;
  for (let i = 0; i < children.length; i++) {
    const first = children[i] as Child;
    if (kept.has(first)) {
      survivor = first;
      continue;
    }
    while (i + 1 < children.length && !kept.has(children[i + 1] as Child)) i++;
    const next = children[i + 1];
    const last = children[i] as Child;
    const comma = commaAfter(editing, last.end, end);
    const to = comma === undefined ? last.end : comma + 1;
    if (next !== undefined) {
      // A comment on a shared line is not only about the removed child.
      const isShared = text.slice(to, next.start).includes("#") && !beginsLine(text, first.start);
      splices.push({ start: first.start, end: isShared ? to : startWithComments(text, to, next), text: "" });
      continue;
    }
    // The closing bracket must not move into a comment.
    const keepsLine =
      text.slice(survivor?.end ?? start, first.start).includes("#") && !text.slice(to, end).includes("\n");
    const from = keepsLine ? first.start : start + 1 + text.slice(start + 1, first.start).trimEnd().length;
    splices.push({ start: from, end: to + (syntax.hasComments ? commentAfter(text, to).length : 0), text: "" });
    // If the format allows a trailing comma, keep one that ends a line.
    const mayStay =
      comma !== undefined || (kind === "list" && syntax.hasComments && text.slice(from, to).includes("\n"));
    const before = survivor && !mayStay ? commaAfter(editing, survivor.end, end) : undefined;
    if (before !== undefined) splices.push({ start: before, end: before + 1, text: "" });
  }
}

function commaAfter({ text, syntax }: Editing, at: number, end: number): number | undefined {
  const blank = syntax.hasComments ? /(?:\s+|#[^\n]*)*/y : /\s*/y;
  blank.lastIndex = at;
  blank.exec(text);
  return blank.lastIndex < end && text[blank.lastIndex] === "," ? blank.lastIndex : undefined;
}
