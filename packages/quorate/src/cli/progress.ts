import type { Output } from "./output.ts";
import { safeLine } from "./safe-text.ts";

const afterMs = 1000;

/** Fallbacks for a terminal that reports its size as 0. */
const unknownColumns = 80;
const unknownRows = 24;

export type Work<T> = PromiseLike<T> | (() => PromiseLike<T>);

export function begun<T>(work: Work<T>): PromiseLike<T> {
  return typeof work === "function" ? work() : work;
}

/** The place for progress: stderr. */
interface Screen {
  readonly isTTY?: boolean;
  readonly columns?: number;
  write(text: string): unknown;
}

/** A wait without a text is never reported, because it goes on until somebody ends it. */
interface Wait {
  readonly what: string | undefined;
}

/**
 * Reports a wait that has taken a second. A terminal shows one line that counts the seconds and disappears afterwards; other outputs get a
 * line for each wait. Of waits within waits the innermost counts, from its own beginning.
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

  /** @param work a function if it contains waits of its own, because they have to begin after this one */
  async during<T>(what: string | undefined, work: Work<T>): Promise<T> {
    const wait = { what };
    this.#waits.push(wait);
    this.#begin();
    try {
      return await begun(work);
    } finally {
      this.#waits.splice(this.#waits.indexOf(wait), 1);
      this.#begin();
    }
  }

  /** Makes room for other output on the terminal. The line of a wait that goes on comes back after it. */
  wipe(): void {
    if (!this.#isOnScreen) return;
    this.#isOnScreen = false;
    this.#screen.write("\r\x1b[2K");
  }

  #begin(): void {
    this.wipe();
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
    // A line that wraps takes two rows, and one of them would stay.
    const room = (this.#screen.columns || unknownColumns) - 1 - count.length;
    this.#isOnScreen = true;
    this.#screen.write(`\r\x1b[2K${text.slice(0, Math.max(0, room))}${count}`);
  }
}

/** Whether the output goes to a place where rows can change. */
export function isLive({ isTerminal, isJson }: Pick<Output, "isTerminal" | "isJson">): boolean {
  return isTerminal && !isJson && process.env["TERM"] !== "dumb";
}

/** The last rows on the terminal, which change in place. */
export class LiveRows {
  #shown: readonly string[] = [];

  /** @param happened lines that stay, each with its end; the rows make room for them and follow below */
  show(rows: readonly string[], happened = ""): void {
    // A row that wraps would take two lines, and one of them would stay.
    const width = (process.stdout.columns || unknownColumns) - 1;
    const fitting = fittingIn((process.stdout.rows || unknownRows) - 1, rows).map((row) => clipped(row, width));
    if (happened === "" && fitting.join("\n") === this.#shown.join("\n")) return;
    const back = this.#shown.length === 0 ? "" : `\x1b[${this.#shown.length}A\r\x1b[J`;
    process.stdout.write(`${back}${happened}${fitting.join("\n")}\n`);
    this.#shown = fitting;
  }
}

/** Rows that have left the screen at the top can no longer change. */
function fittingIn(height: number, rows: readonly string[]): readonly string[] {
  if (rows.length <= height) return rows;
  const shown = rows.slice(0, Math.max(0, height - 1));
  return [...shown, `... and ${rows.length - shown.length} more`];
}

/** Colours take no room. */
function clipped(line: string, width: number): string {
  let room = width;
  return line.replace(/(\x1b\[[\d;]*m)|./gu, (character, color: string | undefined) => {
    if (color !== undefined) return color;
    return room-- > 0 ? character : "";
  });
}
