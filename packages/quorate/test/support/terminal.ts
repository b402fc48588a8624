import { vi } from "vitest";

/** A minimal terminal emulator for live tables: line wrapping, cursor up, and erase below. */
export class Terminal {
  readonly columns: number;
  readonly #lines: string[] = [""];

  constructor(columns: number, rows: number = 24) {
    this.columns = columns;
    vi.spyOn(process.stdout, "write").mockImplementation((text) => {
      for (const [, up, rest] of String(text).matchAll(/(?:\x1b\[(\d+)A\r\x1b\[J)|([^\x1b]+|\x1b\[[\d;]*m)/g)) {
        if (up !== undefined) this.#lines.splice(-1 - Number(up), Number.POSITIVE_INFINITY, "");
        else if (!rest?.startsWith("\x1b")) this.#print(rest ?? "");
      }
      return true;
    });
    vi.stubEnv("TERM", "xterm");
    Object.defineProperty(process.stdout, "columns", { value: columns, configurable: true });
    Object.defineProperty(process.stdout, "rows", { value: rows, configurable: true });
  }

  get lines(): readonly string[] {
    return this.#lines.map((line) => line.trimEnd());
  }

  #print(text: string): void {
    for (const character of text) {
      if (character === "\n" || this.#lines.at(-1)?.length === this.columns) this.#lines.push("");
      if (character !== "\n") this.#lines[this.#lines.length - 1] += character;
    }
  }
}
