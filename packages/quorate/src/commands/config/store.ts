import { hostname, userInfo } from "node:os";
import { gzipSync } from "node:zlib";
import { type Codec, type ConfigVersion, ConfigWatcher, codecNamed } from "@quorate/config";
import type { Client } from "@quorate/core";
import { DecodedSize, decompress, LimitError, sizes, utf8, valueLimits } from "@quorate/core/internal";
import { type Command, Option } from "commander";
import { UsageError } from "../../cli/exit-status.ts";
import { parseCount } from "../../cli/option-values.ts";
import type { Output } from "../../cli/output.ts";
import { safeText } from "../../cli/safe-text.ts";

export interface ConfigOptions {
  readonly format: TextFormat;
  readonly keep: number;
  readonly author: string;
}

export function addConfigOptions(command: Command): Command {
  return command
    .addOption(new Option("--format <format>", "format to validate the text against").choices(formats).default("json"))
    .option("--keep <number>", "number of versions to keep in the history", parseCount, 20)
    .option("--author <text>", "author to record in the history", `${userInfo().username}@${hostname()}`);
}

interface OpenOptions {
  readonly signal: AbortSignal;
  /** The text to use if the znode is missing. Without it, the command waits for the znode. */
  readonly fallback?: string;
  /** Accept stored text that does not parse, for commands that replace it. */
  readonly isLenient?: boolean;
}

/** Opens a configuration as text, with its history. */
export async function openConfig(
  client: Client,
  path: string,
  { format, keep, author }: ConfigOptions,
  { signal, fallback, isLenient = false }: OpenOptions,
): Promise<ConfigWatcher<string>> {
  const codec = await textCodec(format, { isLenient });
  const missing = fallback === undefined ? {} : { default: fallback };
  return ConfigWatcher.open(client, path, { codec, history: keep, author, signal, ...missing });
}

export function versionJson(path: string, { value, version, mzxid, author, time }: ConfigVersion<string>): object {
  return {
    path,
    text: value,
    version,
    mzxid,
    ...(author === undefined ? {} : { author }),
    ...(time === undefined ? {} : { time }),
  };
}

export function show(out: Output, path: string, version: ConfigVersion<string>): void {
  const { value } = version;
  out.result(versionJson(path, version), () => {
    if (out.isTerminal) out.longLine(value.replace(/\n$/, ""), safeText);
    else out.bytes(Buffer.from(value));
  });
}

export const formats = ["json", "yaml", "toml", "properties", "text"] as const;
export type TextFormat = (typeof formats)[number];

/**
 * A codec whose values are the texts themselves, so that formatting and comments are preserved. It rejects text that
 * does not parse. A lenient codec accepts any text, so that a command can replace a broken configuration; call
 * `assertParses()` before writing with it.
 */
async function textCodec(
  format: TextFormat,
  { isLenient = false }: { readonly isLenient?: boolean } = {},
): Promise<Codec<string>> {
  const check = await checkOf(format);
  // Data that Curator compressed is written back compressed, because its readers may require that.
  let isCompressed = false;
  const textIn = (stored: Uint8Array): string => {
    const data = decompress(stored);
    isCompressed = data !== stored;
    return utf8(data);
  };
  const decode = (data: Uint8Array): string => {
    if (isLenient) return leniently(textIn, data);
    const text = textIn(data);
    check(text);
    return text;
  };
  const encode = (text: string): string | Uint8Array => {
    if (!isLenient) check(text);
    return isCompressed ? gzipSync(text) : text;
  };
  return { name: format, decode, encode };
}

function leniently(textIn: (data: Uint8Array) => string, data: Uint8Array): string {
  try {
    return textIn(data);
  } catch {
    return new TextDecoder().decode(data);
  }
}

/** @throws UsageError with the position of the syntax error */
export async function assertParses(text: string, format: TextFormat): Promise<void> {
  if (text === "" && format !== "text")
    throw new UsageError("the text is empty, which readers treat as a missing configuration");
  try {
    (await checkOf(format))(text);
  } catch (cause) {
    if (cause instanceof LimitError) throw new UsageError(`the text ${cause.message}`, { cause });
    const reason = cause instanceof Error ? (cause.message.split("\n")[0] ?? "") : String(cause);
    throw new UsageError(`not valid ${format}: ${reason}`, { cause });
  }
}

type Check = (text: string) => void;

/** Validates with the codec that `ConfigWatcher` uses, so that applications can read everything written here. */
async function checkOf(format: TextFormat): Promise<Check> {
  const codec = format === "properties" ? undefined : await codecNamed(format);
  return (text) => {
    const data = Buffer.from(text);
    if (data.length > valueLimits.textBytes)
      throw new LimitError(`exceeds the text limit of ${valueLimits.textBytes} bytes`);
    const size = new DecodedSize();
    if (codec !== undefined) return size.addValue(codec.decode(data));
    // Any text is valid in the properties format, where a line without a separator is a key. Readers only limit the
    // line count.
    for (const lineEnd = /\r\n?|\n/g; lineEnd.test(text); ) size.add(sizes.object);
  };
}
