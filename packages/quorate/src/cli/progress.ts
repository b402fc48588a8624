import { safeLine } from "./safe-text.ts";

const afterMs = 1000;

/** Fallbacks for a terminal that reports its size as 0. */
const unknownColumns = 80;
const unknownRows = 24;

export type Work<T> = PromiseLike<T> | (() => PromiseLike<T>);

export function startWork<T>(work: Work<T>): PromiseLike<T> {
  return typeof work === "function" ? work() : work;
}

/** The stream that shows progress, normally stderr. */
interface Screen {
  readonly isTTY?: boolean;
  readonly columns?: number;
  write(text: string): unknown;
}

/** A wait without a label is never reported, because it is expected to last indefinitely. */
interface Wait {
  readonly what: string | undefined;
}

/**
 * Reports waits that last longer than a second. A terminal shows one line that counts the seconds and is erased
 * afterwards; other outputs get one line per wait. If waits are nested, the innermost one is reported, timed from its
 * own start.
 */
export class Progress {
  readonly #screen: Screen;
  readonly #isTerminal: boolean;
  readonly #waits: Wait[] = [];
  #timer: NodeJS.Timeout | undefined;
  #isOnScreen = false;

  constructor(screen: Screen) {
    this.#screen = screen;
    this.#isTerminal = screen.isTTY === true;
  }

  /** @param work must be a function if it contains nested waits, so that they start after this one */
  async during<T>(what: string | undefined, work: Work<T>): Promise<T> {
    const wait = { what };
    this.#waits.push(wait);
    this.#begin();
    try {
      return await startWork(work);
    } finally {
      this.#waits.splice(this.#waits.indexOf(wait), 1);
      this.#begin();
    }
  }

  /** Erases the progress line before other output. It is redrawn if the wait continues. */
  clear(): void {
    if (!this.#isOnScreen) return;
    this.#isOnScreen = false;
    this.#screen.write("\r\x1b[2K");
  }

  #begin(): void {
    this.clear();
    clearInterval(this.#timer);
    const what = this.#waits.at(-1)?.what;
    if (what === undefined) return;
    const text = safeLine(what);
    let seconds = 0;
    this.#timer = setInterval(() => {
      seconds++;
      if (this.#isTerminal) this.#draw(text, ` (${seconds} s)`);
      else if (seconds === 1) this.#screen.write(`${text} ...\n`);
    }, afterMs);
  }

  #draw(text: string, count: string): void {
    // Truncate, because only the last row of a wrapped line could be erased.
    const remaining = (this.#screen.columns || unknownColumns) - 1 - count.length;
    this.#isOnScreen = true;
    this.#screen.write(`\r\x1b[2K${text.slice(0, Math.max(0, remaining))}${count}`);
  }
}

/** Whether stdout is a terminal that can redraw rows in place. */
export function isLive({ isTerminal, isJson }: { readonly isTerminal: boolean; readonly isJson: boolean }): boolean {
  return isTerminal && !isJson && process.env["TERM"] !== "dumb";
}

/** Rows at the bottom of the terminal that are redrawn in place. */
export class LiveRows {
  #drawn: readonly string[] = [];

  /** @param permanent newline-terminated lines to print above the rows */
  show(rows: readonly string[], permanent = ""): void {
    // Truncate, because a wrapped row takes two lines and only one would be erased.
    const width = (process.stdout.columns || unknownColumns) - 1;
    const fitting = limitRows((process.stdout.rows || unknownRows) - 1, rows).map((row) => truncate(row, width));
    if (permanent === "" && fitting.join("\n") === this.#drawn.join("\n")) return;
    const back = this.#drawn.length === 0 ? "" : `\x1b[${this.#drawn.length}A\r\x1b[J`;
    process.stdout.write(`${back}${permanent}${fitting.join("\n")}\n`);
    this.#drawn = fitting;
  }
}

/** Limits the number of rows, because rows that scroll off the screen cannot be redrawn. */
function limitRows(height: number, rows: readonly string[]): readonly string[] {
  if (rows.length <= height) return rows;
  const visible = rows.slice(0, Math.max(0, height - 1));
  return [...visible, `... and ${rows.length - visible.length} more`];
}

/** Truncates a line to a width. Colour escapes have no width. */
function truncate(line: string, width: number): string {
  let remaining = width;
  return line.replace(/(\x1b\[[\d;]*m)|./gu, (character, color: string | undefined) => {
    if (color !== undefined) return color;
    return remaining-- > 0 ? character : "";
  });
}
