import { assertDepth, DecodedSize, LimitError, sizes, slotBytes } from "@quorate/core/internal";
import type { CST, Document } from "yaml";

type Yaml = typeof import("yaml");

/** The library recurses with large frames, and overflows the default stack before 700 levels. */
const maxDepth = 500;
/** The parser needs about 400 bytes for a token, many times the size of the value. */
const maxTokens = 300_000;

/** Yields the library's syntax tree, and stops as soon as the text exceeds a limit. @throws LimitError */
export function* boundedTokens(yaml: Yaml, text: string): Generator<CST.Token, void> {
  const parser = new yaml.Parser();
  let tokens = 0;
  for (const lexeme of new yaml.Lexer().lex(text)) {
    tokens += weightOf(lexeme);
    if (tokens > maxTokens) throw new LimitError(`exceeds the YAML limit of ${maxTokens} tokens`);
    yield* parser.next(lexeme);
    // The stack also holds the document and the current scalar.
    assertDepth(parser.stack.length - 2, maxDepth);
  }
  yield* parser.end();
}

/** The memory that a lexeme takes, in tokens. The library builds a quoted string character by character. */
function weightOf(lexeme: string): number {
  // Each of these opens a collection.
  if (lexeme === "-" || lexeme === "?") return 2;
  // This marker precedes each plain scalar.
  if (lexeme === "\x1f") return 0;
  if (/^(?:[ \t]+|\r?\n|#.*)$/.test(lexeme)) return 1 / 6;
  let lines = 0;
  for (let at = lexeme.indexOf("\n"); at !== -1; at = lexeme.indexOf("\n", at + 1)) lines++;
  return 1 + (lexeme.length - 1) / 12 + lines / 3;
}

/** The library serializes a collection that is used as a key back to indented YAML. */
const complexKeyFactor = 64;

/**
 * Measures the value before the library builds it, because each merge key makes a copy. Also flattens long strings.
 * @throws LimitError
 */
export function assertExpandable(yaml: Yaml, document: Document.Parsed): void {
  const size = new DecodedSize();
  /** The size is undefined until the end of the anchored node. */
  const anchors = new Map<string, { bytes?: number }>();
  let references = 0;
  let isCircular = false;
  let hasMerge = false;
  let aliasBytes = 0;

  const explained = (error: LimitError): LimitError =>
    aliasBytes > size.bytes / 2 ? new LimitError(`${error.message} when its aliases are expanded`) : error;

  const measure = (node: unknown): number => {
    const before = size.bytes;
    if (yaml.isAlias(node)) {
      const target = anchors.get(node.source);
      isCircular ||= target !== undefined && target.bytes === undefined;
      // The library searches all earlier anchors and aliases for each alias, so this bounds the time too.
      const bytes = (target?.bytes ?? sizes.object) + 2 * references++;
      aliasBytes += bytes;
      size.add(bytes);
      return bytes;
    }
    const anchor: { bytes?: number } = {};
    if (yaml.isNode(node) && node.anchor !== undefined) {
      anchors.set(node.anchor, anchor);
      references++;
    }
    if (yaml.isCollection(node)) measureItems(node.items);
    else size.add(yaml.isScalar(node) && typeof node.value === "string" ? sizes.key + node.value.length : sizes.key);
    // A string built character by character takes 32 bytes per character until it is copied.
    if (yaml.isScalar(node) && node.type !== "PLAIN" && typeof node.value === "string" && node.value.length > 32) {
      node.value = structuredClone(node.value);
    }
    anchor.bytes = size.bytes - before;
    return anchor.bytes;
  };

  const measureItems = (items: readonly unknown[]): void => {
    size.add(sizes.object);
    let slots = 0;
    for (const item of items) {
      if (!yaml.isPair(item)) {
        measure(item);
        continue;
      }
      const { key, value } = item;
      const keyBytes = measure(key);
      if (yaml.isCollection(key)) size.add(keyBytes * complexKeyFactor);
      // An alias may stand for any integer.
      slots = Math.max(slots, slotBytes(yaml.isScalar(key) ? String(key.value) : "1023"));
      hasMerge ||= yaml.isScalar(key) && key.source === "<<";
      measure(value);
    }
    size.add(slots);
  };

  try {
    measure(document.contents);
  } catch (error) {
    throw error instanceof LimitError ? explained(error) : error;
  }
  if (isCircular && hasMerge) assertDepth(Number.POSITIVE_INFINITY, maxDepth);
}
