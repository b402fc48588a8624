import { isatty } from "node:tty";
import { createColors } from "picocolors";
import { readerGone } from "./broken-pipe.ts";
import { enclosingShell } from "./enclosing-shell.ts";
import { CommandError, codeOf } from "./exit-status.ts";
import { begun, Progress, type Work } from "./progress.ts";
import { safeLine } from "./safe-text.ts";

const lineFeed = 0x0a;
const partLength = 8 * 1024;

type Colors = ReturnType<typeof createColors>;

/** Prints a command's results to stdout, and everything else to stderr. */
export class Output {
  readonly isJson: boolean;
  readonly isTerminal: boolean = isatty(process.stdout.fd);
  readonly colors: Colors;
  readonly #isQuiet: boolean;
  readonly #progress: Progress | undefined;

  constructor({ json = false, quiet = false }: { readonly json?: boolean; readonly quiet?: boolean } = {}) {
    this.isJson = json;
    this.#isQuiet = quiet;
    // Programs that ask for JSON read errors from stderr, and no progress. People still see the progress on their terminal.
    const isTold = !quiet && (!json || isatty(process.stderr.fd));
    this.#progress = isTold ? new Progress(process.stderr) : undefined;
    this.colors = createColors(!json && wantsColors(this.isTerminal));
  }

  /** Prints one line of text. The caller has to make foreign text safe first. */
  line(text = ""): void {
    this.#progress?.wipe();
    process.stdout.write(`${text}\n`);
  }

  /** Prints a line that may be too long to escape at once. */
  longLine(text: string, escape: (part: string) => string): void {
    this.#writeEscaped(text, escape);
    this.line();
  }

  /** Prints exactly these bytes. In a shell, where another command's output follows, they get lines of their own. */
  bytes(bytes: Uint8Array): void {
    this.#progress?.wipe();
    process.stdout.write(bytes);
    if (enclosingShell.getStore() !== undefined && bytes.at(-1) !== lineFeed) process.stdout.write("\n");
  }

  /** Resolves once it is known whether the reader has got all of the output. */
  isDelivered(): Promise<boolean> {
    // The process learns one turn later that nobody reads any more.
    return new Promise((resolve) => {
      process.stdout.write("", () => setImmediate(() => resolve(!readerGone.aborted)));
    });
  }

  /** Prints the result as a whole: as a JSON document, or by `print`. */
  result(value: unknown, print: () => void): void {
    if (this.isJson) this.#json(value, 2);
    else print();
  }

  /** Prints one of many results that come over time: as a JSON document on one line, or as a line of text. */
  event(value: unknown, text: string): void {
    if (this.isJson) this.#json(value);
    else this.line(text);
  }

  /** Prints rows under a heading, in columns. The caller has to make the cells safe. */
  async table(head: readonly string[], rows: readonly (readonly string[])[]): Promise<void> {
    this.line(await columns([head.map((cell) => this.colors.bold(cell)), ...rows]));
  }

  /** Prints news or advice beside the results. */
  note(text: string): void {
    if (!this.#isQuiet) this.#tell(`${text}\n`);
  }

  /** Prints a message that deserves attention, even with `--quiet`. */
  warn(text: string): void {
    this.#tell(`warning: ${text}\n`);
  }

  failure(error: unknown): void {
    this.#tell(`${this.isJson ? failureJson(error) : `quorate: ${safeLine(messageOf(error))}`}\n`);
  }

  /** Names a wait on stderr if it takes longer than a second. */
  async progress<T>(what: string, work: Work<T>): Promise<T> {
    return this.#progress === undefined ? begun(work) : this.#progress.during(what, work);
  }

  /** Reports no wait while `work` runs, because it lasts until somebody ends it, or because people are doing the work themselves. */
  async endless<T>(work: Work<T>): Promise<T> {
    return this.#progress === undefined ? begun(work) : this.#progress.during(undefined, work);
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
    this.#progress?.wipe();
    for (let start = 0, end = 0; start < text.length; start = end) {
      end = start + partLength;
      // This keeps a surrogate pair together.
      if ((text.codePointAt(end - 1) ?? 0) > 0xffff) end++;
      // A buffer waits for a slow reader outside the heap.
      process.stdout.write(Buffer.from(escape(text.slice(start, end))));
    }
  }

  #tell(text: string): void {
    this.#progress?.wipe();
    process.stderr.write(text);
  }
}

/** If the command puts a failure into its own words, the code and the path are those of the original error. */
export function failureJson(error: unknown): string {
  const known = error instanceof CommandError && codeOf(error.cause) !== undefined ? error.cause : error;
  const path = typeof known === "object" && known !== null && "path" in known ? known.path : undefined;
  return toJson({ error: { code: codeOf(known) ?? "FAILED", message: messageOf(error), path } });
}

/** https://no-color.org and https://force-color.org: the first one wins. */
function wantsColors(isTerminal: boolean): boolean {
  const { NO_COLOR, FORCE_COLOR, TERM } = process.env;
  if (NO_COLOR !== undefined && NO_COLOR !== "") return false;
  if (FORCE_COLOR !== undefined && FORCE_COLOR !== "") return FORCE_COLOR !== "0";
  return isTerminal && TERM !== "dumb";
}

/** Aligns the cells of each column, by the width that terminals give to characters. */
export async function columns(rows: readonly (readonly string[])[]): Promise<string> {
  const { default: widthOf } = await import("string-width");
  const widths: number[] = [];
  for (const row of rows)
    for (const [index, cell] of row.entries()) widths[index] = Math.max(widths[index] ?? 0, widthOf(cell));
  const padded = (cell: string, index: number): string => cell + " ".repeat((widths[index] ?? 0) - widthOf(cell));
  return rows.map((row) => row.map(padded).join("  ").trimEnd()).join("\n");
}

/** 64-bit values are decimal strings: JSON's numbers cannot hold them. */
export function toJson(value: unknown, indent?: number, replaceString = (text: string): string => text): string {
  const replacer = (_key: string, part: unknown): unknown => {
    if (typeof part === "string") return replaceString(part);
    return typeof part === "bigint" ? part.toString() : part;
  };
  return JSON.stringify(value, replacer, indent);
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
