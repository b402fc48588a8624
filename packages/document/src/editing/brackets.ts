import { type Child, type Span, scalarAt } from "./syntax.ts";

/** The notation of bracketed values in JSON or TOML. */
export interface Notation {
  readonly blank: RegExp;
  /** Matches a value that is not a list or a map. */
  readonly scalar: RegExp;
  /** The name of an entry. */
  readonly name: RegExp;
  readonly sign: ":" | "=";
  /** Returns several keys for a dotted name that refers to nested maps. */
  readonly keysOf: (name: string) => readonly string[];
}

/** Scans a document that is known to be valid. All regular expressions must be sticky. */
export class Reader {
  at = 0;
  readonly text: string;
  readonly #notation: Notation;

  constructor(text: string, notation: Notation) {
    this.text = text;
    this.#notation = notation;
  }

  take(expression: RegExp): string {
    const start = this.at;
    expression.lastIndex = start;
    if (!expression.test(this.text)) throw new SyntaxError(`expected ${expression} at offset ${start}`);
    this.at = expression.lastIndex;
    return this.text.slice(start, this.at);
  }

  /** Skips whitespace and returns the next character. */
  next(): string | undefined {
    this.take(this.#notation.blank);
    return this.text[this.at];
  }

  expect(sign: string): void {
    if (this.next() !== sign) throw new SyntaxError(`expected "${sign}" at offset ${this.at}`);
    this.at += 1;
  }

  value(): Span {
    const sign = this.next();
    if (sign === "[") return this.#children("list", "]", () => this.#item());
    if (sign === "{") return this.#children("map", "}", () => this.#entry());
    const start = this.at;
    this.take(this.#notation.scalar);
    return scalarAt(start, this.at);
  }

  keys(): readonly string[] {
    return this.#notation.keysOf(this.take(this.#notation.name));
  }

  #children(kind: "list" | "map", last: string, read: () => Child): Span {
    const start = this.at++;
    const children: Child[] = [];
    while (this.next() !== last) {
      children.push(read());
      if (this.next() === ",") this.at += 1;
    }
    this.at += 1;
    const isFixed = children.some(({ key }) => kind === "map" && key === undefined);
    return { start, end: this.at, kind, layout: "flow", children, isFixed };
  }

  #item(): Child {
    const span = this.value();
    return { start: span.start, end: span.end, span };
  }

  #entry(): Child {
    const start = this.at;
    const [key, ...further] = this.keys();
    this.expect(this.#notation.sign);
    const span = this.value();
    return { key: further.length === 0 ? key : undefined, start, end: span.end, span };
  }
}
