import { assertDepth, DecodedSize, sizes, slotBytes, valueLimits } from "@quorate/core/internal";

const bareKey = /[\w-]+/y;
const bareValue = /[\w.:+-]+/y;
const dateOrTime = /^\d\d(?:\d\d-|:)/;

/**
 * Measures the value of a TOML document before the library builds it. The library reports syntax errors. @throws
 * LimitError
 */
export function assertTomlWithinLimits(text: string): void {
  // Each level takes two characters, and a shorter document is cheap to parse.
  if (text.length > 2 * valueLimits.depth) new TomlScanner(text).scan();
}

class TomlScanner {
  readonly #text: string;
  readonly #size = new DecodedSize();
  /** The brackets that are open within a value. */
  readonly #open: string[] = [];
  /** The largest `slotBytes()` of the keys in each table. */
  readonly #slots = new Map<string, number>();
  #at = 0;
  #expects: "key" | "header" | "value" = "key";
  /** The start of the current dotted key, and its number of dots. */
  #key: { readonly start: number; dots: number } | undefined;
  /** These counters are incremented whenever the same key, or the same header, starts to refer to a different table. */
  #keyScope = 0;
  #headerScope = 0;

  constructor(text: string) {
    this.#text = text;
  }

  scan(): void {
    while (this.#at < this.#text.length) {
      const start = this.#at;
      const word = this.#word();
      if (word === undefined) this.#punctuation(this.#text.charAt(this.#at++));
      else if (this.#expects === "value") this.#size.add(dateOrTime.test(word) ? sizes.dictionary : sizes.primitive);
      else this.#keyPart(word, start);
    }
  }

  #punctuation(character: string): void {
    if (character === "#") {
      const end = this.#text.indexOf("\n", this.#at);
      this.#at = end === -1 ? this.#text.length : end;
    } else if (character === "." && this.#key !== undefined) {
      assertDepth(++this.#key.dots);
      this.#size.add(sizes.dictionary);
    } else if (character === "=") this.#expect("value");
    else if (character === "\n" && this.#open.length === 0) this.#expect("key");
    else if (character === ",") this.#expect(this.#open.at(-1) === "{" ? "key" : "value");
    else if (character === "[" || character === "{") this.#onOpeningBracket(character);
    else if (character === "]" || character === "}") {
      if (this.#open.pop() === "{") this.#keyScope++;
    }
  }

  #onOpeningBracket(bracket: string): void {
    // The library's tables have no prototype.
    this.#size.add(this.#expects === "key" || bracket === "{" ? sizes.dictionary : sizes.object);
    if (this.#expects === "value") {
      assertDepth(this.#open.push(bracket));
      if (bracket === "[") return;
      this.#expect("key");
    } else {
      if (this.#expects === "header") this.#headerScope++;
      this.#expect("header");
    }
    this.#keyScope++;
  }

  #expect(what: "key" | "header" | "value"): void {
    this.#expects = what;
    this.#key = undefined;
  }

  #keyPart(word: string, start: number): void {
    this.#key ??= { start, dots: 0 };
    this.#size.add(sizes.key);
    // Escapes may spell any integer.
    const slots = slotBytes(word.includes("\\") ? "1023" : word);
    if (slots === 0) return;
    const scope = this.#expects === "header" ? `[${this.#headerScope}` : this.#keyScope;
    const table = `${scope} ${this.#text.slice(this.#key.start, start)}`;
    const before = this.#slots.get(table);
    if (before === undefined) this.#size.add(sizes.object + table.length);
    else if (slots <= before) return;
    this.#size.add(slots - (before ?? 0));
    this.#slots.set(table, slots);
  }

  /** Consumes a bare word or a string, and returns it without quotes. */
  #word(): string | undefined {
    const text = this.#text;
    const quote = text.charAt(this.#at);
    if (quote === " " || quote === "\n") return undefined;
    if (quote !== '"' && quote !== "'") {
      const bare = this.#expects === "value" ? bareValue : bareKey;
      bare.lastIndex = this.#at;
      if (!bare.test(text)) return undefined;
      const word = text.slice(this.#at, bare.lastIndex);
      this.#at = bare.lastIndex;
      return word;
    }
    const delimiter = text.startsWith(quote.repeat(3), this.#at) ? quote.repeat(3) : quote;
    const start = this.#at + delimiter.length;
    let end = start;
    for (; end < text.length && !(text[end] === quote && text.startsWith(delimiter, end)); end++) {
      if (quote !== '"' || text[end] !== "\\") continue;
      // The library concatenates the parts between escapes, and V8 keeps each part as an object.
      this.#size.add(sizes.object);
      end++;
    }
    this.#at = end + delimiter.length;
    // The content of a multi-line string may end with one or two quotes.
    for (let more = delimiter.length - 1; more > 0 && text[this.#at] === quote; more--) this.#at++;
    return text.slice(start, end);
  }
}
