import { types } from "node:util";
import { isRecord } from "@quorate/core/internal";
import {
  type Child,
  EditError,
  type Extent,
  lineAfter,
  lineBegin,
  Reader,
  type Span,
  type Syntax,
} from "@quorate/document";
import { type Spelling, Verbatim } from "./spelling.ts";
import { StoredText } from "./stored-text.ts";

type SmolToml = typeof import("smol-toml");

const longText = `"""[^"\\\\]*(?:(?:\\\\[^]|"(?!""))[^"\\\\]*)*"{3,5}|'''[^']*(?:'(?!'')[^']*)*'{3,5}`;
const shortText = `"[^"\\\\\\n]*(?:\\\\.[^"\\\\\\n]*)*"|'[^'\\n]*'`;
const anyKey = `(?:${shortText}|[\\w-]+)`;

/** Other languages read `1` and `1.0` as different types, and keep microseconds. */
const spelling: Spelling = {
  of: (text, { start, end }, value) => {
    const source = text.slice(start, end);
    return typeof value === "string" || source === String(value) ? undefined : source;
  },
};

export function tomlSyntax({ parse }: SmolToml): Syntax {
  const notation = {
    blank: /(?:\s+|#[^\n]*)*/y,
    // A space may separate a date from its time.
    scalar: new RegExp(`${longText}|${shortText}|\\d{4}-\\d\\d-\\d\\d \\d[^\\s,\\]}#]*|[^\\s,\\]}#]+`, "y"),
    name: new RegExp(`${anyKey}(?:[ \\t]*\\.[ \\t]*${anyKey})*`, "y"),
    sign: "=",
    keysOf: (name: string): string[] => {
      if (/^[\w.-]+$/.test(name)) return name.split(".");
      const keys: string[] = [];
      for (let at: unknown = parse(`${name} = 0`); typeof at === "object" && at !== null; ) {
        const [[next, inner] = []] = Object.entries(at);
        keys.push(next as string);
        at = inner;
      }
      return keys;
    },
  } as const;
  return {
    hasComments: true,
    sourceText: (text, ...edit) => new StoredText(text, spelling, ...edit),
    locate: (document) => new TomlTables(new Reader(document, notation)).read(),
    normalize: (value) => {
      if (value === undefined || typeof value === "function" || typeof value === "symbol") return undefined;
      if (value === null || (typeof value === "object" && !types.isDate(value)))
        throw new TypeError("TOML cannot represent this value");
      return value;
    },
    inline,
    name: (name) => `${keyOf(name)} = `,
    lines: (name, value, { prefix = [] }, { sibling = "", like }) => {
      if (name === undefined) return tableOf(prefix, value);
      const sign = /^[^"'=]*\S=\S/.test(sibling) ? "=" : " = ";
      return keysOf([...prefix, name]) + sign + inline(value, { like });
    },
  };
}

/** A table, or a list of tables, whose parts may be anywhere in the document. */
class Table implements Span {
  readonly layout = "block";
  readonly start = 0;
  readonly end = 0;
  readonly children: (Child | TomlTable)[] = [];
  insertAt: Span["insertAt"];
  readonly kind: "map" | "list";
  readonly prefix: readonly string[];
  #tables: Map<string, TomlTable> | undefined;

  constructor(kind: "map" | "list", prefix: readonly string[] = []) {
    this.kind = kind;
    this.prefix = prefix;
  }

  tableAt(key: string): TomlTable | undefined {
    return this.#tables?.get(key);
  }

  addTable(key: string, span: Table, isSection: boolean): TomlTable {
    const table = new TomlTable(key, span, isSection);
    this.children.push(table);
    (this.#tables ??= new Map()).set(key, table);
    return table;
  }
}

/** A table as the child of another. */
class TomlTable implements Child {
  readonly extents: Extent[] = [];
  readonly key: string | undefined;
  readonly span: Table;
  readonly isSection: boolean;

  constructor(key: string | undefined, span: Table, isSection: boolean) {
    this.key = key;
    this.span = span;
    this.isSection = isSection;
  }

  get start(): number {
    return this.extents[0]?.start ?? 0;
  }

  get end(): number {
    return this.extents[0]?.end ?? 0;
  }

  get more(): readonly Extent[] {
    return this.extents.slice(1);
  }
}

/** Finds the tables of a TOML document, which is known to be valid. */
class TomlTables {
  readonly #reader: Reader;
  readonly #root = new Table("map");
  /** The table of the last header, and its extent. */
  #table = this.#root;
  #extent: { readonly start: number; end: number } = { start: 0, end: 0 };

  constructor(reader: Reader) {
    this.#reader = reader;
  }

  read(): Span {
    const reader = this.#reader;
    const { text } = reader;
    while (reader.next() !== undefined) {
      if (text[reader.at] === "[") this.#header();
      else this.#line();
    }
    this.#root.insertAt ??= { at: text.length };
    return this.#root;
  }

  #header(): void {
    const reader = this.#reader;
    const { text, at: start } = reader;
    this.#root.insertAt ??= { at: beforeComments(text, start), closing: "\n" };
    const isItem = text.startsWith("[[", start);
    reader.take(/\[\[?[ \t]*/y);
    const keys = reader.keys();
    reader.take(/[ \t]*\]\]?/y);
    const owners: TomlTable[] = [];
    let table = this.#root;
    for (const [i, key] of keys.entries()) {
      const isLast = i === keys.length - 1;
      const path = keys.slice(0, i + 1);
      let part = table.tableAt(key);
      if (part === undefined) {
        part = table.addTable(key, isLast && isItem ? new Table("list", path) : new Table("map"), true);
        // This applies unless the table gets its own header later.
        if (!isLast) part.span.insertAt = { at: text.length, opening: `\n[${keysOf(path)}]\n` };
      }
      owners.push(part);
      table = part.span;
      if (table.kind === "list") {
        if (isLast) table.children.push(new TomlTable(undefined, new Table("map"), true));
        const item = table.children.at(-1) as TomlTable;
        owners.push(item);
        table = item.span;
      }
    }
    table.insertAt = { at: lineAfter(text, reader.at) };
    this.#table = table;
    this.#extent = { start, end: reader.at };
    for (const owner of owners) owner.extents.push(this.#extent);
  }

  #line(): void {
    const reader = this.#reader;
    const start = reader.at;
    const keys = reader.keys();
    reader.expect("=");
    const span = reader.value();
    const extent = { start, end: span.end };
    this.#extent.end = span.end;
    let table = this.#table;
    for (const [i, key] of keys.slice(0, -1).entries()) {
      const part = table.tableAt(key) ?? table.addTable(key, new Table("map", keys.slice(0, i + 1)), false);
      part.extents.push(extent);
      table = part.span;
    }
    table.children.push({ key: keys.at(-1), start, end: span.end, span });
  }
}

/** Comments directly above a line belong to that line. */
function beforeComments(text: string, at: number): number {
  let begin = lineBegin(text, at);
  while (begin > 0) {
    const above = lineBegin(text, begin - 1);
    if (!text.slice(above, begin).trimStart().startsWith("#")) break;
    begin = above;
  }
  return begin;
}

/** Formats one item of an array of tables. */
function tableOf(names: readonly string[], value: unknown): string {
  if (!isRecord(value)) throw new TypeError("an array of tables can contain only tables");
  const lines = Object.entries(value).map(([name, item]) => `${keyOf(name)} = ${inline(item, {})}`);
  return [`[[${keysOf(names)}]]`, ...lines].join("\n");
}

function keysOf(names: readonly string[]): string {
  return names.map(keyOf).join(".");
}

function keyOf(name: string): string {
  return /^[\w-]+$/.test(name) ? name : textOf(name);
}

/** TOML supports all of JSON's escapes, and also requires DEL to be escaped. */
function textOf(value: string): string {
  return JSON.stringify(value).replaceAll("\x7f", "\\u007f");
}

function inline(value: unknown, { like = "" }: { readonly like?: string | undefined }): string {
  if (value instanceof Verbatim) return value.text;
  if (typeof value === "string")
    return /^'[^']/.test(like) && /^[\x20-\x26\x28-\x7e]*$/.test(value) ? `'${value}'` : textOf(value);
  if (typeof value === "number") return numberOf(value, like);
  if (types.isDate(value)) return dateOf(value, like);
  if (Array.isArray(value)) return `[${value.map((item) => inline(item, {})).join(", ")}]`;
  if (typeof value !== "object" || value === null) return String(value);
  const entries = Object.entries(value).map(([name, item]) => `${keyOf(name)} = ${inline(item, {})}`);
  return entries.length === 0 ? "{}" : `{ ${entries.join(", ")} }`;
}

/** Keeps a float a float, because other languages read `1` and `1.0` as different types. */
function numberOf(value: number, like: string): string {
  if (!Number.isFinite(value)) return String(value).replace("Infinity", "inf").replace("NaN", "nan");
  const digits = String(value);
  const wasFloat = /^[+-]?(?:[\d_]+(?:\.|e)|inf|nan)/i.test(like);
  return wasFloat && !/[.e]/.test(digits) ? `${digits}.0` : digits;
}

/** Writes the same components (date, time, offset) that the previous value had. */
function dateOf(value: Date, like: string): string {
  const whole = value.toISOString().replace(/\.000(?=Z?$|[+-])/, "");
  // The parser's date subclass knows its own components.
  if ("isLocal" in value) return whole;
  const [day = "", time = ""] = whole.split("T");
  if (/^\d{4}-\d\d-\d\d$/.test(like)) {
    if (time !== "00:00:00Z") throw new EditError("has a time, but the stored value is only a date");
    return day;
  }
  if (/^\d\d:/.test(like)) {
    if (day !== "0000-01-01") throw new EditError("has a date, but the stored value is only a time");
    return time.slice(0, -1);
  }
  return /^\d{4}/.test(like) && !/(?:z|[+-]\d\d:\d\d)$/i.test(like.slice(10)) ? whole.slice(0, -1) : whole;
}
