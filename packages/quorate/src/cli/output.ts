import { isatty } from "node:tty";
import type { InvalidPathError } from "@quorate/core/internal";
import { createColors } from "picocolors";
import { enclosingShell } from "./enclosing-shell.ts";
import { CommandError, codeOf } from "./exit-status.ts";
import { stdoutClosed } from "./interrupt.ts";
import { Progress, startWork, type Work } from "./progress.ts";
import { safeLine } from "./safe-text.ts";

const lineFeed = 0x0a;
const partLength = 8 * 1024;
const repeatAfterMs = 60_000;

type Colors = ReturnType<typeof createColors>;

/** Prints a command's results to stdout, and everything else to stderr. */
export class Output {
  readonly isJson: boolean;
  readonly isTerminal: boolean = isatty(process.stdout.fd);
  readonly colors: Colors;
  readonly isQuiet: boolean;
  /** Whether a person reads the notes. In a script, a hint about a possible typo would repeat with every run. */
  readonly isAttended: boolean;
  readonly #progress: Progress | undefined;
  readonly #showsLog: boolean;
  /** The warnings of the last minute. */
  #logged = new Set<string>();
  #reported: "starting" | "ready" | "warning" = "starting";
  #hasApplied = false;

  constructor({ json = false, quiet = false }: { json?: boolean; quiet?: boolean } = {}, isLongRunning = false) {
    this.isJson = json;
    this.isQuiet = quiet;
    this.isAttended = process.stderr.isTTY && !json && !quiet;
    // With --json, programs parse stderr for errors, so show progress and the log only on a terminal.
    const isForPeople = !json || isatty(process.stderr.fd);
    this.#showsLog = isForPeople && isLongRunning;
    this.#progress = isForPeople && !quiet ? new Progress(process.stderr) : undefined;
    this.colors = createColors(!json && wantsColors(this.isTerminal));
  }

  /** Prints one line. The caller must escape untrusted text. */
  line(text = ""): void {
    this.#progress?.clear();
    process.stdout.write(`${text}\n`);
  }

  /** Prints a line that may be too long to escape in one piece. */
  longLine(text: string, escape: (part: string) => string): void {
    this.#writeEscaped(text, escape);
    this.line();
  }

  /** Prints raw bytes. In `quorate shell`, adds a missing final newline, because more output follows. */
  bytes(bytes: Uint8Array): void {
    this.#progress?.clear();
    process.stdout.write(bytes);
    if (enclosingShell.getStore() !== undefined && bytes.at(-1) !== lineFeed) process.stdout.write("\n");
  }

  /** Flushes stdout, and resolves to whether all output was written. */
  isDelivered(): Promise<boolean> {
    // EPIPE is reported one event loop iteration after the write.
    return new Promise((resolve) => {
      process.stdout.write("", () => setImmediate(() => resolve(!stdoutClosed.aborted)));
    });
  }

  /** Prints a complete result, as a JSON document or by calling `print`. */
  result(value: unknown, print: () => void): void {
    if (this.isJson) this.#json(value, 2);
    else print();
  }

  /** Prints one result of a stream, as a single line of JSON or text. */
  event(value: unknown, text: string): void {
    if (this.isJson) this.#json(value);
    else this.line(text);
  }

  /** Prints a table. The caller must escape untrusted text in the cells. */
  async table(head: readonly string[], rows: readonly (readonly string[])[]): Promise<void> {
    this.line(await columns([head.map((cell) => this.colors.bold(cell)), ...rows]));
  }

  /** Prints an informational message to stderr, unless `--quiet` is set. */
  note(text: string): void {
    if (!this.isQuiet) this.#writeStderr(`${text}\n`);
  }

  /** Prints a warning to stderr, even with `--quiet`. */
  warn(text: string): void {
    this.#writeStderr(`warning: ${text}\n`);
  }

  /**
   * Prints a warning of the library in a long-running command, at most once a minute.
   *
   * It is printed even with `--quiet`. With `--json`, it is printed only if stderr is a terminal.
   *
   * @param key identifies the repetitions of a warning whose text varies, such as the end of an outage
   */
  log(text: string, key: string = text): void {
    if (!this.#showsLog || this.#logged.has(key)) return;
    const logged = this.#logged.add(key);
    setTimeout(() => logged.delete(key), repeatAfterMs).unref();
    if (this.#reported === "ready") this.#reported = "warning";
    this.warn(safeLine(text));
  }

  /** Prints a note once, and again only after `log()` has printed a warning, so that flapping repeats neither. */
  ready(text: string): void {
    // The warning of a warm-up must not hide the same failure soon after the start.
    if (this.#reported === "starting") this.#logged = new Set();
    if (this.#reported !== "ready") this.note(text);
    this.#reported = "ready";
  }

  /** Prints a question to stderr without a newline, even with `--quiet`. */
  prompt(text: string): void {
    this.#writeStderr(text);
  }

  /** Like `result()`, for a command whose writes are complete. A later session loss no longer fails the command. */
  applied(...result: Parameters<Output["result"]>): void {
    this.#hasApplied = true;
    this.result(...result);
  }

  get hasApplied(): boolean {
    return this.#hasApplied;
  }

  failure(error: unknown): void {
    this.#writeStderr(`${this.isJson ? failureJson(error) : `quorate: ${safeLine(messageOf(error))}`}\n`);
  }

  /** Shows a progress message on stderr if `work` takes longer than a second. */
  async progress<T>(what: string, work: Work<T>): Promise<T> {
    return this.#progress === undefined ? startWork(work) : this.#progress.during(what, work);
  }

  /** Suppresses progress messages while `work` runs, for work that lasts until Ctrl-C or waits for the user. */
  async withoutProgress<T>(work: Work<T>): Promise<T> {
    return this.#progress === undefined ? startWork(work) : this.#progress.during(undefined, work);
  }

  /** Escapes can make a string six times as long, so long strings are written in parts. */
  #json(value: unknown, indent?: number): void {
    const long: string[] = [];
    const marker = `long-string-${process.hrtime.bigint()}`;
    const document = toJson(value, indent, (text) => (text.length > partLength && long.push(text) > 0 ? marker : text));
    const between = document.split(marker);
    for (const [index, text] of long.entries()) {
      this.#writeEscaped(between[index] ?? "", (part) => part);
      this.#writeEscaped(text, (part) => JSON.stringify(part).slice(1, -1));
    }
    this.line(between.at(-1));
  }

  #writeEscaped(text: string, escape: (part: string) => string): void {
    this.#progress?.clear();
    for (let start = 0, end = 0; start < text.length; start = end) {
      end = start + partLength;
      // Do not split a surrogate pair.
      if ((text.codePointAt(end - 1) ?? 0) > 0xffff) end++;
      // While a slow reader catches up, a Buffer is queued outside the heap.
      process.stdout.write(Buffer.from(escape(text.slice(start, end))));
    }
  }

  #writeStderr(text: string): void {
    this.#progress?.clear();
    process.stderr.write(text);
  }
}

/** Formats an error as JSON. A `CommandError` that wraps another error reports the code and path of that cause. */
export function failureJson(error: unknown): string {
  const known = error instanceof CommandError && codeOf(error.cause) !== undefined ? error.cause : error;
  const path = typeof known === "object" && known !== null && "path" in known ? known.path : undefined;
  return toJson({ error: { code: codeOf(known) ?? "FAILED", message: messageOf(error), path } });
}

/** See https://no-color.org and https://force-color.org. NO_COLOR takes precedence. */
function wantsColors(isTerminal: boolean): boolean {
  const { NO_COLOR, FORCE_COLOR, TERM } = process.env;
  if (NO_COLOR !== undefined && NO_COLOR !== "") return false;
  if (FORCE_COLOR !== undefined && FORCE_COLOR !== "") return FORCE_COLOR !== "0";
  return isTerminal && TERM !== "dumb";
}

/** Aligns columns by the display width of their cells. */
export async function columns(rows: readonly (readonly string[])[]): Promise<string> {
  const { default: widthOf } = await import("string-width");
  const widths: number[] = [];
  for (const row of rows)
    for (const [index, cell] of row.entries()) widths[index] = Math.max(widths[index] ?? 0, widthOf(cell));
  const padded = (cell: string, index: number): string => cell + " ".repeat((widths[index] ?? 0) - widthOf(cell));
  return rows.map((row) => row.map(padded).join("  ").trimEnd()).join("\n");
}

/** Serializes 64-bit integers as decimal strings, because JSON numbers would lose precision. */
export function toJson(value: unknown, indent?: number, replaceString = (text: string): string => text): string {
  const replacer = (_key: string, part: unknown): unknown => {
    if (typeof part === "string") return replaceString(part);
    return typeof part === "bigint" ? part.toString() : part;
  };
  return JSON.stringify(value, replacer, indent);
}

/** Omits the advice for a program whose path is invalid. */
export function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return (error as Partial<InvalidPathError>).messageWithoutAdvice ?? error.message;
}
