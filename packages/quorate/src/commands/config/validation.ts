import {
  type ConfigFormat,
  type ConfigWrite,
  formatOfName,
  formatsOfText,
  mayBeProperties,
  parseProblem,
  storedFormats,
  type TextProblem,
  writeProblem,
} from "@quorate/inspector/parts";
import { CommandError, ExitStatus, UsageError } from "../../cli/exit-status.ts";
import type { Output } from "../../cli/output.ts";
import { safeLine } from "../../cli/safe-text.ts";

/** The format of a stored document, for commands without `--format`. */
export function detectFormat(path: string, text: string): ConfigFormat {
  return storedFormats(path, text)[0] ?? fallbackFormat(text, path);
}

/**
 * JSON, the default codec of applications. JSON is often saved as `.txt`, so that extension counts only for other text.
 */
export function fallbackFormat(text: string, ...names: readonly string[]): ConfigFormat {
  return names.some((name) => /\.txt$/i.test(name)) && formatsOfText(text)[0] !== "json" ? "text" : "json";
}

/** Describes a rollback from `stored` to `text`. */
export async function restoringWrite(path: string, stored: string, text: string): Promise<ConfigWrite> {
  const declared = formatOfName(path) === undefined ? formatsOfText(text) : undefined;
  // The stored text is usually invalid before a rollback, so its format cannot be detected.
  const isBroken = (await parseProblem(stored, detectFormat(path, stored))) !== undefined;
  return {
    path,
    stored: isBroken ? "" : stored,
    text,
    declared,
    fallback: fallbackFormat(text, path),
    allowsAmbiguity: true,
  };
}

/** The format in which to read a stored document: the detected one, or properties if only that format parses it. */
export async function readableFormat(path: string, text: string): Promise<ConfigFormat> {
  const detected = detectFormat(path, text);
  if (formatOfName(path) !== undefined || !mayBeProperties(text)) return detected;
  return (await parseProblem(text, detected))?.kind === "syntax" ? "properties" : detected;
}

/**
 * A schema must see the application's value, and `port = 80` is a number in TOML but a string in properties.
 *
 * @throws UsageError if nothing indicates which of several formats the write has
 */
export function assertUnambiguous({ path, stored, format, declared = [] }: ConfigWrite): void {
  if (format !== undefined) return;
  const current = storedFormats(path, stored);
  const common = declared.filter((one) => current.includes(one));
  const candidates = [common, declared, current].find(({ length }) => length > 0) ?? [];
  if (candidates.length < 2) return;
  const options = candidates.map((one) => `--format ${one}`).join(" or ");
  throw new UsageError(`--schema needs the format of ${path}, which its text does not show; pass ${options}`);
}

/** @throws CommandError with the position of the syntax error */
export async function assertReadable(path: string, text: string, format: ConfigFormat | undefined): Promise<void> {
  const problem = await parseProblem(text, format ?? (await readableFormat(path, text)));
  if (problem === undefined) return;
  const advice =
    format === undefined && problem.kind !== "limit"
      ? "; use --format to read it in another format, or --format text to print it as it is"
      : "";
  const message = `${path} ${problem.message}${advice}`;
  const cause = Object.assign(new Error(message), { code: "CONFIG_INVALID", path });
  throw new CommandError(message, ExitStatus.failed, { cause });
}

/**
 * Validates a write, and warns if it turns YAML into JSON. An ambiguous value passes if the stored document already has
 * it at the same key.
 *
 * @param what names the text in the message
 * @param isOffline whether the stored text is unknown
 * @throws UsageError if the text does not parse, adds an ambiguous value, or would change the configuration's format
 *   without `--format`
 */
export async function assertWritable(
  out: Output,
  write: ConfigWrite,
  what = "the text",
  isOffline = false,
): Promise<void> {
  const { path, stored, text, format } = write;
  const problem = await writeProblem(write);
  if (problem !== undefined) {
    const advice = format === undefined ? adviceFor(problem) : "";
    const limit =
      isOffline && problem.kind === "ambiguous"
        ? " (without a server, every value counts as new; pass --connect to compare with the stored document)"
        : "";
    throw new UsageError(`${what} ${problem.message}${advice}${limit}`);
  }
  if (format === undefined && formatsOfText(stored)[0] === "yaml" && formatsOfText(text)[0] === "json") {
    out.warn(`${safeLine(path)} was yaml and becomes json, which YAML readers accept; --format skips this warning`);
  }
}

function adviceFor({ kind }: TextProblem): string {
  if (kind === "format") return "; to change the format, name the new one with --format";
  return kind === "syntax" ? "; if it has another format, use --format json, yaml, toml, properties or text" : "";
}
