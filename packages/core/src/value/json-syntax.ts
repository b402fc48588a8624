/** The first syntax error in a string. `reason` never quotes the string, which may contain secrets. */
interface SyntaxIssue {
  readonly reason: string;
  readonly offset: number;
}

const whitespace = /[ \t\r\n]*/y;
const literal = /true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const plainCharacters = /[^"\\\u0000-\u001f]*/y;
const escapeSequence = /\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/y;

/** A syntax error, with its position if that is known. */
export interface LocatedIssue {
  readonly reason: string;
  /** Lines and columns start at 1. */
  readonly position?: { readonly line: number; readonly column: number } | undefined;
}

/** Finds why `JSON.parse()` rejects a string. Its own messages quote the string, and often lack a position. */
export function findJsonError(text: string): LocatedIssue {
  const issue = new JsonScanner(text).firstIssue();
  return issue === undefined ? { reason: "syntax error" } : locateIssue(text, issue);
}

export function describeJsonError(text: string): string {
  return describeIssue(findJsonError(text));
}

/** As in `expected a value at line 2, column 8`. */
export function describeIssue({ reason, position }: LocatedIssue): string {
  return position === undefined ? reason : `${reason} at line ${position.line}, column ${position.column}`;
}

/** A line ends with LF, CRLF or CR. */
export function locateIssue(text: string, { reason, offset }: SyntaxIssue): LocatedIssue {
  let [line, lineStart] = [1, 0];
  for (const lineEnd = /\r\n?|\n/g; lineEnd.test(text) && lineEnd.lastIndex <= offset; line++) {
    lineStart = lineEnd.lastIndex;
  }
  return { reason, position: { line, column: offset - lineStart + 1 } };
}

/** Does not recurse, so that no depth overflows the stack. Each step returns the reason why it failed, if it did. */
class JsonScanner {
  readonly #text: string;
  /** The closing brackets of the open arrays and objects. */
  readonly #closers: string[] = [];
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  firstIssue(): SyntaxIssue | undefined {
    let reason: string | undefined;
    do reason = this.#value() ?? this.#separator();
    while (reason === undefined && this.#closers.length > 0);
    if (reason === undefined && this.#peek() === "") return undefined;
    if (this.#at >= this.#text.length) return { reason: "unexpected end of the text", offset: this.#at };
    return { reason: this.#commonMistake() ?? reason ?? "unexpected text after the value", offset: this.#at };
  }

  /** Names what other formats allow and JSON does not, if it is at the position of the error. */
  #commonMistake(): string | undefined {
    const rest = this.#text.slice(this.#at, this.#at + 2);
    if (/^(?:\/[/*]|#)/.test(rest)) return "comments are not allowed";
    const isAfterComma = this.#text.slice(0, this.#at).trimEnd().endsWith(",");
    return isAfterComma && rest[0] === this.#closers.at(-1) ? "trailing comma before the bracket" : undefined;
  }

  /** Consumes opening brackets up to and including the first complete value. */
  #value(): string | undefined {
    for (;;) {
      const keyFailure = this.#closers.at(-1) === "}" ? this.#key() : undefined;
      if (keyFailure !== undefined) return keyFailure;
      const first = this.#peek();
      if (first === '"') return this.#string();
      if (first !== "[" && first !== "{") return this.#skip(literal) ? undefined : "expected a value";
      this.#at++;
      const closer = first === "[" ? "]" : "}";
      if (this.#take(closer)) return undefined;
      this.#closers.push(closer);
    }
  }

  /** Consumes closing brackets up to and including the next comma. */
  #separator(): string | undefined {
    for (let closer = this.#closers.at(-1); closer !== undefined; closer = this.#closers.at(-1)) {
      if (this.#take(",")) return undefined;
      if (!this.#take(closer)) return `expected "," or "${closer}"`;
      this.#closers.pop();
    }
    return undefined;
  }

  #key(): string | undefined {
    if (this.#peek() !== '"') return "expected a key in double quotes";
    return this.#string() ?? (this.#take(":") ? undefined : 'expected ":"');
  }

  #string(): string | undefined {
    this.#at++;
    do this.#skip(plainCharacters);
    while (this.#skip(escapeSequence));
    const next = this.#text.charAt(this.#at);
    if (next !== '"') return next === "\\" ? "invalid escape sequence" : "line break or control character in a string";
    this.#at++;
    return undefined;
  }

  /** The next character after any whitespace; empty at the end. */
  #peek(): string {
    this.#skip(whitespace);
    return this.#text.charAt(this.#at);
  }

  #take(character: string): boolean {
    const isNext = this.#peek() === character;
    if (isNext) this.#at++;
    return isNext;
  }

  #skip(pattern: RegExp): boolean {
    pattern.lastIndex = this.#at;
    const isMatch = pattern.test(this.#text);
    if (isMatch) this.#at = pattern.lastIndex;
    return isMatch;
  }
}
