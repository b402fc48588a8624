import { isRecord } from "@quorate/core/internal";
import { EditError, type SourceText, type Span } from "@quorate/document";
import { OriginFinder } from "./origin-finder.ts";
import { PredecessorFinder } from "./predecessor-finder.ts";
import { type Spelling, Verbatim } from "./spelling.ts";
import { type Change, changeOf, isCollection, isSameKind, type Key, partsOf, StoredPart } from "./stored-parts.ts";
import { UsualText } from "./usual-text.ts";
import { isTypedWord } from "./yaml-spelling.ts";

type Path = readonly PropertyKey[];

const integer = /^(?:0|-?[1-9]\d*)$/;

/** Gives the values that an edit writes the text that they had in the document. */
export class StoredText implements SourceText {
  readonly #text: string;
  readonly #spelling: Spelling;
  readonly #root: Change;
  readonly #stored: StoredPart;
  readonly #mergesAliases: boolean;
  readonly #hasIntegerKeys = new Map<Change, boolean>();
  readonly #changedSpans: ReadonlySet<Span>;
  /** These three are created on first use, because `OriginFinder` and `UsualText` read the whole document. */
  #originFinder: OriginFinder | undefined;
  #predecessorFinder: PredecessorFinder | undefined;
  #usualText: UsualText | undefined;

  /** @param mergesAliases whether a changed alias of a map may become a merge key */
  constructor(text: string, spelling: Spelling, span: Span, before: unknown, after: unknown, mergesAliases: boolean) {
    const stored = new StoredPart(before, { start: span.start, end: span.end, span });
    this.#text = text;
    this.#spelling = spelling;
    this.#root = changeOf(after, stored);
    this.#stored = stored;
    this.#mergesAliases = mergesAliases;
    this.#changedSpans = changedSpans(this.#root, new Set());
  }

  valueAt(path: Path, value: unknown, keptTag?: string): unknown {
    const change = this.#changeAt(path);
    if (change === undefined) return value;
    return this.#merged(change, path) ?? this.#spelled(change, path, keptTag);
  }

  keyAt(path: Path): string | undefined {
    const parent = this.#changeAt(path.slice(0, -1));
    return parent && this.#keyIn(parent, path.at(-1) as string);
  }

  get #origins(): OriginFinder {
    return (this.#originFinder ??= new OriginFinder(this.#text, this.#stored, this.#root));
  }

  get #predecessors(): PredecessorFinder {
    return (this.#predecessorFinder ??= new PredecessorFinder(this.#origins));
  }

  get #usual(): UsualText {
    return (this.#usualText ??= new UsualText(this.#text, this.#spelling, this.#stored));
  }

  #changeAt(path: Path): Change | undefined {
    return path.reduce<Change | undefined>((change, key) => change?.changes.get(key as Key), this.#root);
  }

  /** `<<: *alias` and the changed keys; undefined if that would not give the new value. */
  #merged(change: Change, path: Path): unknown {
    const { place, value, places, changes } = change;
    if (!this.#mergesAliases || place?.child.span.isAlias !== true || !isRecord(value)) return undefined;
    const keepsKeys = isRecord(place.value) && places.size === Object.keys(place.value).length;
    if (!keepsKeys || this.#changedSpans.has(place.span) || place.span.tag !== undefined) return undefined;
    const { start, end } = place.child.span;
    const entries = [...changes].map(([key, inner]) => {
      const at = [...path, key];
      return [verbatim(this.#keyIn(change, key as string), key), this.#spelled(inner, at)] as const;
    });
    return new Map([[new Verbatim("<<"), new Verbatim(this.#text.slice(start, end))], ...entries]);
  }

  #spelled(change: Change, path: Path, keptTag?: string): unknown {
    const { value } = change;
    if (!isCollection(value)) return verbatim(this.#scalar(change, path), value);
    if (this.#usual.hasTags) this.#assertKeepsTag(change, path, keptTag);
    return this.#collection(value, path, (key, at) => {
      const spelled = this.#partOf(change, key, at);
      return [typeof key === "string" ? this.#keyIn(change, key) : undefined, spelled];
    });
  }

  #partOf({ changes, places }: Change, key: Key, path: Path): unknown {
    const inner = changes.get(key);
    if (inner === undefined) return this.#copied(places.get(key) as StoredPart, path);
    return inner.places.size === 0 && this.#usual.fits(inner.value) ? inner.value : this.#spelled(inner, path);
  }

  #assertKeepsTag(change: Change, path: Path, keptTag: string | undefined): void {
    const { value, place } = change;
    const isInPlace = isSameKind(place?.value, value);
    if (!isInPlace || place?.span.tag !== keptTag) this.#assertUntagged(place, path);
    const sources = this.#origins.ofCollection(change);
    const tagged = isInPlace || sources.length > 0 ? sources : this.#origins.tagged(value);
    for (const source of tagged) this.#assertUntagged(source, path);
  }

  /** A part that the edit has not touched, but must write again. */
  #copied(part: StoredPart, path: Path): unknown {
    if (!isCollection(part.value)) return verbatim(this.#textOf(part), part.value);
    this.#assertUntagged(part, path);
    return this.#collection(part.value, path, (key, at, item) => {
      const inner = part.parts.get(key);
      return inner === undefined ? [undefined, item] : [inner.child.keyText, this.#copied(inner, at)];
    });
  }

  #collection(
    value: unknown,
    path: Path,
    spell: (key: Key, path: Path, item: unknown) => readonly [keyText: string | undefined, item: unknown],
  ): unknown {
    const parts = partsOf(value).map(([key, item]) => {
      const [keyText, spelled] = spell(key, [...path, key], item);
      return [verbatim(keyText, key), spelled] as const;
    });
    if (Array.isArray(value)) return parts.map(([, item]) => item);
    return parts.some(([key]) => key instanceof Verbatim) ? new Map(parts) : Object.fromEntries(parts);
  }

  /** A scalar keeps its text if it has moved. Any other scalar is new. */
  #scalar(change: Change, path: Path): string | undefined {
    const { value } = change;
    const moved = new Set(this.#origins.ofScalar(change).map((part) => this.#textOf(part)));
    if (moved.size === 1) return [...moved][0];
    const text = this.#replacement(change, path);
    const tag = text?.startsWith("!") === true ? text.split(" ", 1)[0] : undefined;
    if (this.#origins.tagged(value).some(({ span }) => span.hasOwnType === true && span.tag !== tag)) {
      throw new EditError("equals a value that has a tag, so it is unknown whether it needs that tag", path);
    }
    return text;
  }

  /** The text that an assigned scalar takes from the one that it replaces. */
  #replacement(change: Change, path: Path): string | undefined {
    const texts = new Set<string | undefined>();
    const predecessors = this.#predecessors.of(change);
    for (const { part, isCertain } of predecessors) {
      const text = this.#spelling.replacing?.(this.#text, part.span, change.value);
      if (text === undefined) this.#assertUntagged(part, path);
      else if (!isCertain && part.span.hasOwnType === true) {
        throw new EditError(unknownTag, path);
      }
      texts.add(text);
    }
    if (texts.size > 1 && predecessors.some(({ part }) => part.span.hasOwnType === true)) {
      throw new EditError(unknownTag, path);
    }
    return onlyOf(texts);
  }

  #textOf({ span, value }: StoredPart): string | undefined {
    return this.#spelling.of(this.#text, span, value);
  }

  #assertUntagged(part: StoredPart | undefined, path: Path): void {
    if (part?.span.hasOwnType === true) throw new EditError("would lose its tag", path);
  }

  #keyIn(map: Change, key: string): string | undefined {
    const own = map.places.get(key);
    if (own !== undefined) return own.child.keyText;
    if (!isTypedWord(key)) return undefined;
    const sources = this.#origins.ofCollection(map);
    const copied = sources.flatMap((source) => source.parts.get(key) ?? []);
    if (copied.length === 0 && integer.test(key)) {
      const hasIntegerKeys = this.#hasIntegerKeys.get(map) ?? integerKeysIn(map.place ? [map.place] : sources);
      this.#hasIntegerKeys.set(map, hasIntegerKeys);
      if (hasIntegerKeys) return key;
    }
    const isOrigin = ({ isRemoved, parent }: StoredPart): boolean =>
      isRemoved || this.#origins.containedIn(map).some((source) => source === parent);
    const moved = (): StoredPart[] => this.#origins.ofEntry(key, map.changes.get(key)?.value).filter(isOrigin);
    return onlyOf(new Set((copied.length > 0 ? copied : moved()).map(({ child }) => child.keyText)));
  }
}

const unknownTag = "may replace a value that has a tag, so it is unknown whether it needs that tag";

/** The text on which all candidates agree; otherwise undefined, for the usual text. */
const onlyOf = (texts: ReadonlySet<string | undefined>): string | undefined =>
  texts.size === 1 ? [...texts][0] : undefined;

const verbatim = (text: string | undefined, value: unknown): unknown =>
  text === undefined ? value : new Verbatim(text);

/** Whether the maps have integer keys, and all of those are unquoted. */
function integerKeysIn(maps: readonly StoredPart[]): boolean {
  const entries = maps.flatMap(({ parts }) => [...parts.values()]).filter(({ key }) => integer.test(String(key)));
  return entries.length > 0 && entries.every(({ child }) => child.keyText !== undefined);
}

/** The text that the edit changes or removes. An alias of it cannot serve as a merge key. */
function changedSpans({ place, changes }: Change, into: Set<Span>): Set<Span> {
  if (place === undefined || place.child.span.isAlias === true) return into;
  into.add(place.span);
  for (const part of place.parts.values()) if (part.fate === "removed") into.add(part.child.span);
  for (const inner of changes.values()) changedSpans(inner, into);
  return into;
}
