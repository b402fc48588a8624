/**
 * How a format writes values, and how to locate them in a document. A method throws if the format cannot represent
 * something.
 */
export interface Syntax {
  /** Whether `#` comments are allowed between brackets. */
  readonly hasComments: boolean;
  /**
   * Without this method, moved values are written like new ones.
   *
   * @param mergesAliases whether a changed alias of a map may become a merge key
   */
  sourceText?(text: string, root: Span, before: unknown, after: unknown, mergesAliases: boolean): SourceText;
  /** Corrects the edited document as a whole. */
  finish?(text: string): string;
  locate(text: string): Span;
  /** The members that this document needs instead of the usual ones; undefined if it needs none. */
  overridesFor?(text: string, root: Span): Partial<Syntax> | undefined;
  /** Describes an alias of an edited document that cannot be resolved; undefined if there is none. */
  brokenAlias?(text: string): string | undefined;
  /** The value that readers will decode for a scalar; undefined if the format omits it. */
  normalize(value: unknown): unknown;
  /** Formats a value on one line, or between brackets. */
  inline(value: unknown, style: Style): string;
  /** Formats the name of a bracketed entry, including the separator before its value. */
  name(key: string): string;
  /** Formats a new entry or item of a block, without a final line break. `key` is undefined for a list item. */
  lines(key: string | undefined, value: unknown, parent: Span, style: Style): string;
}

/** The stored text of the parts of the new value. Both methods throw `EditError` if it cannot be kept. */
export interface SourceText {
  /** The value with `Verbatim` parts. `keptTag` is a tag that stays before it. */
  valueAt(path: readonly PropertyKey[], value: unknown, keptTag?: string): unknown;
  /** The text of the path's last key; undefined for the usual text. */
  keyAt(path: readonly PropertyKey[]): string | undefined;
}

/** The formatting of the text around a new value. */
export interface Style {
  /** One step of indentation. */
  readonly step: string;
  /** The text of the replaced value or of a neighbouring item. New text copies its quoting and number format. */
  readonly like?: string | undefined;
  /** The text of the whole neighbouring entry. */
  readonly sibling?: string | undefined;
  /** The indentation of the value's line, if a value may take several lines. */
  readonly indentation?: string | undefined;
  /** Whether a string of several lines must be quoted on one line. */
  readonly quotesLines?: boolean | undefined;
  /** Whether the value is between YAML's brackets, where more strings need quotes. */
  readonly isInFlow?: boolean | undefined;
  /** Whether the lines replace an entry from its `colon` on. */
  readonly omitsKey?: boolean | undefined;
  /** The text of a new entry's key, if it differs from the usual text. */
  readonly keyText?: string | undefined;
  /** A tag that stays in the document, before the new value. */
  readonly keptTag?: string | undefined;
}

/** The location and structure of a value in a document. */
export interface Span extends Extent {
  readonly kind: "scalar" | "list" | "map";
  /** `flow`: between brackets, or within a line. `block`: each child is on its own lines. */
  readonly layout: "flow" | "block";
  readonly children: readonly Child[];
  /** Where to insert the first lines of an empty block, and the text that must precede and follow them. */
  readonly insertAt?: { readonly at: number; readonly opening?: string; readonly closing?: string } | undefined;
  /** The keys that new lines begin with. */
  readonly prefix?: readonly string[] | undefined;
  /** Whether it is a reference to a value elsewhere in the document. */
  readonly isAlias?: boolean | undefined;
  /** The value that an alias refers to. */
  readonly target?: Span | undefined;
  /** Its YAML tag, such as `!env`. */
  readonly tag?: string | undefined;
  /** Whether its tag means more than the decoded value shows. `!!str` does not. */
  readonly hasOwnType?: boolean | undefined;
  /** Whether its children are between YAML's brackets. Unlike `layout`, this includes the map in `[a: b]`. */
  readonly isInFlow?: boolean | undefined;
  /** Whether it is a block list whose items can exchange their lines. */
  readonly hasMovableItems?: boolean | undefined;
  /** Whether its form can only be replaced as a whole. */
  readonly isFixed?: boolean | undefined;
}

/** An entry of a map, key included, or an item of a list. */
export interface Child extends Extent {
  /** Undefined for an item. */
  readonly key?: string | undefined;
  /** The text of a YAML key that is not a string for every reader, such as `404` or `on`. */
  readonly keyText?: string | undefined;
  /** Whether it is YAML's merge key. */
  readonly isMerge?: boolean | undefined;
  /** The offset of a YAML entry's colon. The key is never written again, because `0` would become `"0"`. */
  readonly colon?: number | undefined;
  /** Further, non-contiguous parts of the child's text. */
  readonly more?: readonly Extent[] | undefined;
  /** Whether it has its own header, which means that its parent's lines cannot follow it. */
  readonly isSection?: boolean | undefined;
  readonly span: Span;
}

export interface Extent {
  readonly start: number;
  readonly end: number;
}

/** A value that is only replaced as a whole. */
export function scalarAt(start: number, end: number): Span {
  return { start, end, kind: "scalar", layout: "flow", children: [] };
}
