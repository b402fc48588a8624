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
    .addOption(new Option("--format <format>", "what has to parse").choices(formats).default("json"))
    .option("--keep <number>", "versions of its history to keep", parseCount, 20)
    .option("--author <text>", "who writes, for the history", `${userInfo().username}@${hostname()}`);
}

interface Opening {
  readonly signal: AbortSignal;
  /** The text to use if the znode is missing. Without it, the command waits for the znode. */
  readonly standIn?: string;
  /** Whether the present text may be broken, because the command replaces it. */
  readonly isLenient?: boolean;
}

/** Follows the text of a configuration, with its history. */
export async function openConfig(
  client: Client,
  path: string,
  { format, keep, author }: ConfigOptions,
  { signal, standIn, isLenient = false }: Opening,
): Promise<ConfigWatcher<string>> {
  const codec = await textCodec(format, { isLenient });
  const missing = standIn === undefined ? {} : { default: standIn };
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
 * Keeps the text as its author wrote it, with its comments, and refuses text that does not parse: the values are the texts themselves. A
 * lenient codec takes any text, so that a command can replace a broken one. Callers that write with it have to call `assertParses()` first.
 */
export async function textCodec(
  format: TextFormat,
  { isLenient = false }: { readonly isLenient?: boolean } = {},
): Promise<Codec<string>> {
  const check = await checkOf(format);
  // Text that Curator has compressed stays compressed when it is written again, because its readers may take nothing else.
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

/** @throws UsageError that says where the text does not parse */
export async function assertParses(text: string, format: TextFormat): Promise<void> {
  if (text === "" && format !== "text")
    throw new UsageError("the text is empty, which readers take for no configuration");
  try {
    (await checkOf(format))(text);
  } catch (cause) {
    if (cause instanceof LimitError) throw new UsageError(`the text ${cause.message}`, { cause });
    const reason = cause instanceof Error ? (cause.message.split("\n")[0] ?? "") : String(cause);
    throw new UsageError(`not valid ${format}: ${reason}`, { cause });
  }
}

type Check = (text: string) => void;

/** Uses the codec with which `ConfigWatcher` reads, so that it can read every text written here. */
async function checkOf(format: TextFormat): Promise<Check> {
  const codec = format === "properties" ? undefined : await codecNamed(format);
  return (text) => {
    const data = Buffer.from(text);
    if (data.length > valueLimits.textBytes)
      throw new LimitError(`exceeds the text limit of ${valueLimits.textBytes} bytes`);
    const size = new DecodedSize();
    if (codec !== undefined) return size.addValue(codec.decode(data));
    // Every text is valid as properties: a line without a separator is a key. Readers count its lines.
    for (const lineEnd = /\r\n?|\n/g; lineEnd.test(text); ) size.add(sizes.object);
  };
}
