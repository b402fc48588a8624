import { types } from "node:util";
import { gunzipSync, gzipSync } from "node:zlib";
import { chain, isPromise, type MaybePromise } from "../async/promises.ts";
import { InvalidArgumentError } from "../errors/client-errors.ts";
import { DecodedSize, valueLimits } from "./decoded-size.ts";
import { findJsonIssue } from "./json-issue.ts";
import { parseBoundedJson } from "./parse-json.ts";
import { isLarge, maxSchemaIssues, sampleOf, sampleStrides } from "./schema-sample.ts";
import { LimitError, TextError } from "./text-error.ts";

export { TextError };

/**
 * Combines codec and schema: from bytes to a value that fits, and back. Never throws, and never shows anything of the data. Reads text that Curator
 * has compressed like any other. Data beyond `valueLimits` is invalid, for readers and for writers.
 */
export class Format<Value> {
  readonly codec: LoadedCodec;
  readonly #schema: Schema<Value> | undefined;

  constructor(codec: LoadedCodec, schema?: Schema<Value>) {
    this.codec = codec;
    this.#schema = schema;
  }

  /** @param total as for `decode()` */
  read(data: Uint8Array | null, total?: DecodedSize): MaybePromise<DecodeResult<Value>> {
    return chain(this.decode(data, total), (decoded) =>
      decoded.kind === "value" ? this.validate(decoded.value) : decoded,
    );
  }

  /** @param total one limit for several values that are held together. Invalid data counts too, which bounds the time spent on it. */
  decode(stored: Uint8Array | null, total?: DecodedSize): MaybePromise<DecodeResult<unknown>> {
    const size = new DecodedSize();
    // Parsers return slices of the text, which keep all of it in memory.
    let textBytes = stored?.length ?? 0;
    const counted = (reading: DecodeResult<unknown>): DecodeResult<unknown> => {
      try {
        total?.add(Math.max(textBytes, size.bytes));
        return reading;
      } catch (error) {
        return reading.kind === "invalid" ? reading : this.#undecodable(error);
      }
    };
    const failed = (error: unknown): DecodeResult<unknown> => {
      if (error instanceof LimitError) textBytes = Math.max(textBytes, valueLimits.textBytes);
      return counted(this.#undecodable(error));
    };
    const measured = (value: unknown): DecodeResult<unknown> => {
      size.addValue(value);
      return counted({ kind: "value", value });
    };
    try {
      const data = this.#isText ? decompress(stored ?? empty) : (stored ?? empty);
      textBytes = Math.max(textBytes, data.length);
      if (!this.codec.acceptsEmpty && data.length === 0) return { kind: "missing" };
      // Text that is too long for gzip could not be written over a compressed znode.
      if (this.#isText && data.length > maxBytes) throw new LimitError(`exceeds the text limit of ${maxBytes} bytes`);
      const decoded = this.codec.decode(data);
      return isPromise(decoded) ? decoded.then(measured).then(undefined, failed) : measured(decoded);
    } catch (error) {
      return failed(error);
    }
  }

  validate(decoded: unknown): MaybePromise<DecodeResult<Value>> {
    return validate(this.#schema, decoded);
  }

  /** Encodes the value and reads it back: a value that is accepted here but refused by every reader would cut them all off. */
  async write(value: unknown): Promise<({ readonly kind: "value" } & EncodedValue<Value>) | Invalid> {
    const data = await this.#encode(value);
    if (data === undefined) return exceededLimit(value) ?? this.#unencodable(value);
    const reading = await this.read(data);
    if (reading.kind === "value") return { kind: "value", data, value: reading.value };
    return reading.kind === "invalid" ? reading : unencodable("is empty");
  }

  /** The bytes to write over others, compressed if those are compressed. */
  packedLike(before: Uint8Array | null | undefined, data: Uint8Array): Uint8Array {
    return this.#isText ? zippedLike(before, data) : data;
  }

  /** The codec `bytes` leaves its data as it is, and a codec of the application's own may unpack it itself. */
  get #isText(): boolean {
    const { name } = this.codec;
    return name !== "bytes" && !name.startsWith("own:");
  }

  async #encode(value: unknown): Promise<Uint8Array | undefined> {
    try {
      const encoded = await this.codec.encode(value);
      if (typeof encoded === "string") return Buffer.from(encoded);
      return types.isUint8Array(encoded) ? encoded : undefined;
    } catch {
      return undefined;
    }
  }

  #unencodable(value: unknown): Invalid {
    const issue = this.codec.findIssue?.(value);
    return unencodable(issue?.message ?? `cannot be written as ${this.codec.label}`, issue?.path);
  }

  #undecodable(error: unknown): Invalid {
    if (error instanceof TextError) return undecodable(error.message);
    const position = positionOf(error);
    const at = position === undefined ? "" : ` (line ${position.line}, column ${position.column})`;
    return undecodable(`is not valid ${this.codec.label}${at}`);
  }
}

const empty = new Uint8Array();

/** Checks a value before it is encoded. An encoder overflows the stack on a deep value, and that error does not name the limit. */
export function exceededLimit(value: unknown): Invalid | undefined {
  try {
    new DecodedSize().addValue(value);
    return undefined;
  } catch (error) {
    return error instanceof LimitError ? unencodable(error.message) : undefined;
  }
}

function undecodable(message: string): Invalid {
  return { kind: "invalid", reason: "undecodable", issues: [{ message, path: [] }] };
}

function unencodable(message: string, path: readonly PropertyKey[] = []): Invalid {
  return { kind: "invalid", reason: "unencodable", issues: [{ message, path }] };
}

/** The position of the offence as the parsers of YAML and TOML tell it, counted from 1. Their messages are not used: they quote the text. */
function positionOf(error: unknown): { readonly line: number; readonly column: number } | undefined {
  const { line, column, linePos } = (error ?? {}) as {
    readonly line?: unknown;
    readonly column?: unknown;
    readonly linePos?: readonly { readonly line: number; readonly col: number }[];
  };
  const first = Array.isArray(linePos) ? linePos[0] : undefined;
  if (first !== undefined) return { line: Number(first.line), column: Number(first.col) };
  return typeof line === "number" && typeof column === "number" ? { line, column } : undefined;
}

/** The content of a znode, or of a tree of znodes. */
export type DecodeResult<Value> =
  | { readonly kind: "value"; readonly value: Value }
  /** The znode does not exist, or is empty. */
  | { readonly kind: "missing" }
  | Invalid;

export interface Invalid {
  readonly kind: "invalid";
  readonly reason: InvalidReason;
  readonly issues: readonly ValueIssue[];
}

/** A value ready to be written, and the value that a reader will get from it. */
export interface EncodedValue<Value> {
  readonly data: Uint8Array;
  readonly value: Value;
}

/**
 * The part of a Standard Schema that is used. `StandardSchemaV1` of `@standard-schema/spec` fits. The core does not depend on that package for a
 * single method.
 */
export interface Schema<Output = unknown> {
  readonly "~standard": { readonly validate: (value: unknown) => MaybePromise<SchemaResult<Output>> };
}

type SchemaResult<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] };

/** @throws InvalidArgumentError */
export function checkedSchema<S extends Schema>(
  schema: S | undefined,
  context: { readonly op: string; readonly path: string },
): S | undefined {
  if (schema === undefined) return undefined;
  if (typeof (schema as Partial<Schema> | null)?.["~standard"]?.validate === "function") return schema;
  throw new InvalidArgumentError("schema is no Standard Schema: it has no ~standard.validate", context);
}

/** The schema's result for a value; at once if the schema answers at once. Never throws: a schema's errors may quote the value. */
export function validate<Value>(
  schema: Schema<Value> | undefined,
  decoded: unknown,
): MaybePromise<{ readonly kind: "value"; readonly value: Value } | Invalid> {
  type Verdict = { readonly kind: "value"; readonly value: Value } | Invalid;
  if (schema === undefined) return { kind: "value", value: decoded as Value };
  const conclude = (result: SchemaResult<Value>): Verdict =>
    result.issues === undefined
      ? { kind: "value", value: result.value }
      : { kind: "invalid", reason: "schema", issues: safeIssues(result.issues, decoded) };
  try {
    const verdict = chain(tooManyIssues(schema, decoded, isLarge(decoded) ? sampleStrides : []), (invalid) =>
      invalid === undefined ? chain(schema["~standard"].validate(decoded), conclude) : invalid,
    );
    return isPromise(verdict) ? verdict.then(undefined, threw) : verdict;
  } catch {
    return threw();
  }
}

/** Validates samples of the value. A sample may fail where the whole value would not, so only the number of its issues counts. */
function tooManyIssues(
  schema: Schema,
  decoded: unknown,
  strides: readonly number[],
): MaybePromise<Invalid | undefined> {
  const stride = strides[0];
  if (stride === undefined) return undefined;
  const next = (): MaybePromise<Invalid | undefined> => tooManyIssues(schema, decoded, strides.slice(1));
  const judge = ({ issues }: SchemaResult<unknown>): MaybePromise<Invalid | undefined> => {
    const max = maxSchemaIssues();
    if ((issues?.length ?? 0) * stride <= max) return next();
    const message = `exceeds the limit of ${max} schema issues, judged by a sample`;
    return { kind: "invalid", reason: "schema", issues: [{ message, path: [] }] };
  };
  try {
    const result = schema["~standard"].validate(sampleOf(decoded, stride));
    return isPromise(result) ? result.then(judge, next) : judge(result);
  } catch {
    return next();
  }
}

function threw(): Invalid {
  return { kind: "invalid", reason: "schema", issues: [{ message: "the schema threw an error", path: [] }] };
}

/**
 * - `undecodable`: the codec could not read the bytes, or the value exceeds a limit of size or depth.
 * - `schema`: the decoded value does not fit the schema.
 * - `unencodable`: the codec cannot write the value.
 */
export type InvalidReason = "undecodable" | "schema" | "unencodable";

/** An offence and its place. It shows no value: see `safeIssues`. */
export interface ValueIssue {
  readonly message: string;
  /** Keys from the root of the value to the offence. */
  readonly path: readonly PropertyKey[];
}

/** The issue for messages: its place, unless it is the value as a whole, and the offence. */
export function formatIssue({ path, message }: ValueIssue): string {
  return path.length === 0 ? message : `${path.map(String).join(".")}: ${message}`;
}

/** An issue in the form of a Standard Schema. */
export interface SchemaIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

const withheld = "does not fit the schema (the message is withheld: it quotes the value)";

/**
 * Removes the data from a schema library's issues. Messages of zod name types, but those of valibot and arktype quote the value, which may be a
 * password. A message that shares a run of characters with any value is withheld; keys may be named. Keeps the first 100 issues.
 */
export function safeIssues(issues: readonly SchemaIssue[], value: unknown): ValueIssue[] {
  const kept = issues.slice(0, maxIssues);
  const quotes = quoteDetector(
    kept.map(({ message }) => message),
    value,
  );
  return kept.map(({ message, path = [] }) => ({
    message: quotes(message) ? withheld : message,
    // Array.from, not the path's own map(): arktype's paths are a special kind of array.
    path: Array.from(path, (segment) => (typeof segment === "object" ? segment.key : segment)),
  }));
}

const maxIssues = 100;
/** A longer message is withheld unseen: it quotes the value, or thousands of keys. */
const maxMessageLength = 10_000;
/** Strings share shorter runs by chance, so a shorter value counts only as a word of its own. */
const runLength = 4;
const chunkLength = 64 * 1024;

/** Indexes the messages and passes over the value once, so that memory does not grow with the value. */
function quoteDetector(messages: readonly string[], value: unknown): (message: string) => boolean {
  const wordsOf = (message: string): string[] => message.split(/[^\p{L}\p{N}.+-]+/u);
  const checked = messages.filter(({ length }) => length <= maxMessageLength);
  const unseenRuns = new Set(checked.flatMap(runsOf));
  const unseenWords = new Set(checked.flatMap(wordsOf));
  const see = (text: string): void => {
    for (let at = 0; at + runLength <= text.length; at++) unseenRuns.delete(text.slice(at, at + runLength));
  };
  forEachLeaf(value, new Set(), (leaf) => {
    if (typeof leaf === "string" && leaf.length < runLength) return void unseenWords.delete(leaf);
    for (let at = 0; at < leaf.length; at += chunkLength) {
      const chunk = leaf.slice(at, at + chunkLength + runLength);
      if (typeof chunk !== "string") {
        see(Buffer.from(chunk).toString("latin1"));
        see(chunk.join(","));
        continue;
      }
      const escaped = JSON.stringify(chunk);
      see(escaped);
      if (escaped.length > chunk.length + 2) see(chunk);
    }
  });
  return (message) =>
    message.length > maxMessageLength ||
    runsOf(message).some((run) => !unseenRuns.has(run)) ||
    wordsOf(message).some((word) => !unseenWords.has(word));
}

function runsOf(text: string): string[] {
  return Array.from({ length: text.length - runLength + 1 }, (_, at) => text.slice(at, at + runLength));
}

/** Passes bytes as they are, and dates and numbers as strings. */
function forEachLeaf(item: unknown, seen: Set<object>, visit: (leaf: string | Uint8Array) => void): void {
  if (types.isUint8Array(item)) visit(item);
  else if (types.isDate(item)) {
    visit(String(item));
    if (!Number.isNaN(item.getTime())) visit(item.toISOString());
  } else if (typeof item === "object" && item !== null) {
    if (seen.has(item)) return;
    seen.add(item);
    const items: Iterable<unknown> = types.isMap(item) || types.isSet(item) ? item : Object.values(item);
    for (const inner of items) forEachLeaf(inner, seen, visit);
  } else if (typeof item === "string" || typeof item === "number" || typeof item === "bigint") visit(String(item));
}

/**
 * Converts between a znode's bytes and a value. The application's own codecs may be asynchronous. Their errors are never shown: they may quote the
 * data.
 */
export interface Codec<Value = unknown> {
  /** Identifies the codec in messages, and in records of the codec that wrote a value. Default `"custom"`. */
  readonly name?: string | undefined;
  decode(data: Uint8Array): MaybePromise<Value>;
  encode(value: Value): MaybePromise<Uint8Array | string>;
}

/**
 * - `json`: any JSON value.
 * - `text`: UTF-8.
 * - `bytes`: the bytes as they are.
 */
export type BuiltInCodecName = "json" | "text" | "bytes";

/** The type of a znode's value for a codec alone, without a schema. */
export type CodecValue<C> = C extends "text"
  ? string
  : C extends "bytes"
    ? Uint8Array
    : C extends Codec<infer Value>
      ? Value
      : unknown;

/** A codec ready for use. */
export interface LoadedCodec extends Codec {
  readonly name: string;
  /** For messages, as in "is not valid JSON". */
  readonly label: string;
  /** Whether a znode without data holds a value; otherwise there is none yet. */
  readonly acceptsEmpty: boolean;
  /** Explains why `encode()` failed for a value, without showing data. */
  readonly findIssue?: ((value: unknown) => ValueIssue | undefined) | undefined;
}

/**
 * The codec for an option, which is a codec or the name of one.
 *
 * @param alsoNamed names of further codecs, for the message
 * @throws InvalidArgumentError
 */
export function codecOf(
  codec: BuiltInCodecName | Codec,
  context: { readonly op: string; readonly path: string },
  alsoNamed: readonly string[] = [],
): LoadedCodec {
  if (typeof codec === "string") {
    if (Object.hasOwn(builtInCodecs, codec)) return builtInCodecs[codec];
    const names = [...Object.keys(builtInCodecs), ...alsoNamed].join(", ");
    throw new InvalidArgumentError(`codec ${JSON.stringify(codec)} is none of ${names}`, context);
  }
  if (typeof codec?.decode !== "function" || typeof codec.encode !== "function") {
    throw new InvalidArgumentError("codec is neither a name nor { decode, encode }", context);
  }
  const { name = "custom" } = codec;
  return {
    name: `own:${name}`,
    label: name,
    acceptsEmpty: true,
    decode: (data) => codec.decode(data),
    encode: (value) => codec.encode(value),
  };
}

/** The codecs that need no parser of their own. */
export const builtInCodecs: Readonly<Record<BuiltInCodecName, LoadedCodec>> = {
  json: {
    name: "json",
    label: "JSON",
    acceptsEmpty: false,
    decode: (data) => parseBoundedJson(utf8(data)),
    encode: jsonOf,
    findIssue: findJsonIssue,
  },

  text: { name: "text", label: "UTF-8 text", acceptsEmpty: true, decode: utf8, encode: textOf },

  bytes: {
    name: "bytes",
    label: "bytes",
    acceptsEmpty: true,
    decode: (data) => Uint8Array.from(data),
    encode: (value) => {
      if (!types.isUint8Array(value)) throw new TypeError("not bytes");
      return Uint8Array.from(value);
    },
  },
};

function jsonOf(value: unknown): string {
  const text = JSON.stringify(value) as string | undefined;
  if (text === undefined) throw new TypeError("no JSON value");
  return text;
}

function textOf(value: unknown): string {
  if (typeof value !== "string") throw new TypeError("not a text");
  return value;
}

/**
 * Decodes text: UTF-8, or UTF-16 if a byte order mark says so, as Windows writes it. The result does not include the mark.
 *
 * @throws TextError on anything else: replacement characters would reach the application unnoticed
 */
export function utf8(data: Uint8Array): string {
  const marked = utf16Mark(data);
  try {
    return marked === undefined ? decoder.decode(data) : new TextDecoder(marked, { fatal: true }).decode(data);
  } catch {
    throw new TextError(marked === undefined ? `is not UTF-8 at ${offence(data)}` : "is not valid UTF-16");
  }
}

const decoder = new TextDecoder("utf-8", { fatal: true });

function utf16Mark(data: Uint8Array): "utf-16le" | "utf-16be" | undefined {
  if (data[0] === 0xfe && data[1] === 0xff) return "utf-16be";
  if (data[0] !== 0xff || data[1] !== 0xfe) return undefined;
  // Two zeros after it make it the mark of UTF-32.
  return data[2] === 0 && data[3] === 0 ? undefined : "utf-16le";
}

/** The first byte that belongs to no character, counted from 1 like the lines. */
function offence(data: Uint8Array): string {
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  const replacement = Buffer.from("\ufffd");
  const text = bytes.toString("utf8");
  let at = 0;
  for (let from = 0; ; at += replacement.length) {
    const found = text.indexOf("\ufffd", from);
    at += Buffer.byteLength(text.slice(from, found === -1 ? undefined : found));
    // The data may hold the replacement character itself.
    if (!replacement.every((byte, offset) => bytes[at + offset] === byte)) break;
    from = found + 1;
  }
  let line = 1;
  for (let before = 0; before < at; before++) {
    if (bytes[before] === 0x0a || (bytes[before] === 0x0d && bytes[before + 1] !== 0x0a)) line++;
  }
  return `byte ${at + 1}, line ${line}`;
}

const maxBytes = valueLimits.textBytes;

/** Whether the data is gzip: Curator compresses znodes this way (`compressed()`). No UTF-8 text begins with these bytes. */
export function isGzip(data: Uint8Array | null | undefined): data is Uint8Array {
  return data?.[0] === 0x1f && data[1] === 0x8b;
}

/**
 * Unpacks compressed data, and gives any other data as it is.
 *
 * @throws TextError
 */
export function decompress(data: Uint8Array): Uint8Array {
  if (!isGzip(data)) return data;
  try {
    return gunzipSync(data, { maxOutputLength: maxBytes });
  } catch (error) {
    const isTooLarge = (error as { readonly code?: unknown }).code === "ERR_BUFFER_TOO_LARGE";
    if (isTooLarge) throw new LimitError(`is compressed from more than ${maxBytes} bytes`);
    throw new TextError("is not valid gzip");
  }
}

/**
 * Brings the data into the znode's form: readers of compressed znodes may take nothing else. Gives the znode's own bytes if their content is the
 * same.
 */
function zippedLike(before: Uint8Array | null | undefined, data: Uint8Array): Uint8Array {
  if (!isGzip(before) || isGzip(data)) return data;
  try {
    if (Buffer.from(decompress(before)).equals(data)) return before;
  } catch {
    // The new data replaces the unreadable bytes.
  }
  return gzipSync(data);
}
