/**
 * Rule 4: a string that the schema has made is never written, and a converted string is never overwritten. Either may
 * contain a secret.
 *
 * @module
 */
import { isReference, isShared, isUrl, partsOf } from "@quorate/core/internal";
import type { Path } from "../editor.ts";
import { UnknownFormError } from "../errors.ts";
import { isSame } from "../same.ts";
import { areFallbacks, type Read } from "./fallbacks.ts";
import { isReshaped, type Part } from "./parts.ts";

const madeBySchema = "is a string that the schema has made, and may contain a secret";

export class SchemaStrings {
  readonly #root: Part;
  /** The strings that the schema has made of another stored value, such as a secret of its name. */
  readonly #converted = new Set<unknown>();
  /** The parts to whose text the schema may have added a secret, by the name of their key. */
  readonly #resolved = new Map<string, Part[]>();
  /** The strings that the schema has supplied, such as a default from the environment, by the name of their key. */
  readonly #supplied = new Map<string, Set<string>>();
  /** The passwords of the URLs that the schema has supplied or converted. */
  readonly #passwords = new Set<string>();
  /** For a name in `#resolved`, the first path at which a copy has a new string. */
  readonly #copied = new Map<string, Path>();
  /** The keys that were left to the schema, by the JSON of their path. */
  readonly #omitted = new Map<string, { readonly path: Path; readonly supplied: readonly string[] }>();
  /** Those of them that must be written. */
  readonly #required = new Set<string>();
  #storedValues: ReadonlySet<unknown> | undefined;

  constructor(root: Part) {
    this.#root = root;
    this.#collect(root, "", undefined);
  }

  /** @throws UnknownFormError if `next` must not be written in the place of the part */
  assertWritable(part: Part, next: unknown, path: Path): void {
    const text = textOf(next);
    const hasPassword = next instanceof URL && this.#passwords.has(next.password);
    const isMade = hasPassword || (this.#converted.has(text) && !this.#isStored(text));
    if (isMade || isConvertedString(part)) throw new UnknownFormError(madeBySchema, path);
    // No comparison can see its private state, and `toJSON()` may hide a password.
    if (isReference(next) && isShared(next) && !isUrl(next))
      throw new UnknownFormError("is an instance, whose stored form is unknown", path);
  }

  /** Records a changed key of a copy, for `assertCopiesHaveNoSecret()`. */
  noteCopied(next: unknown, path: Path): void {
    const key = String(path.at(-1));
    if (!this.#resolved.has(key) || this.#copied.has(key)) return;
    if (textsOf(next).some((text) => !this.#isStored(text))) this.#copied.set(key, path);
  }

  /**
   * A copy's original is unknown, so its new string may have been built from any resolved string of that name.
   *
   * @throws UnknownFormError
   */
  async assertCopiesHaveNoSecret(read: Read): Promise<void> {
    for (const [key, path] of this.#copied)
      if (!(await areFallbacks(this.#root, this.#resolved.get(key) ?? [], read)))
        throw new UnknownFormError("may come from a string that the schema has made, and contain a secret", path);
  }

  /**
   * Whether to leave a key to the schema, which has supplied its string, or a string of its list, for a key of that name.
   * A copy may have that string from any object.
   */
  omits({ output }: Part, next: unknown, path: Path, isCopy: boolean): boolean {
    const strings = this.#supplied.get(String(path.at(-1)));
    const supplied = strings === undefined ? [] : textsOf(next).filter((text) => strings.has(text));
    if (supplied.length === 0 || this.#required.has(JSON.stringify(path))) return false;
    const own = new Set(textsOf(output));
    const omits = isSame(next, output) || (isCopy && supplied.some((text) => !own.has(text)));
    if (omits) this.#omitted.set(JSON.stringify(path), { path, supplied });
    return omits;
  }

  /**
   * Makes the next merge write the omitted keys that the schema has not supplied again.
   *
   * @param failed the paths at which the merged document is invalid or would be misread
   * @returns whether there is such a key
   * @throws UnknownFormError if its string may be a secret
   */
  requireOmitted(failed: readonly Path[]): boolean {
    const before = this.#required.size;
    for (const id of failed.flatMap((path) => path.map((_, at) => JSON.stringify(path.slice(0, at + 1))))) {
      const omitted = this.#omitted.get(id);
      if (omitted === undefined) continue;
      if (!omitted.supplied.every((text) => this.#isStored(text)))
        throw new UnknownFormError(
          "has a string that equals a default of the schema, which may be a secret",
          omitted.path,
        );
      this.#required.add(id);
    }
    return this.#required.size > before;
  }

  /** A string that is stored already is not a secret. */
  #isStored(value: unknown): boolean {
    this.#storedValues ??= new Set([...partsOf([this.#root.stored]).values()].flat());
    return this.#storedValues.has(value);
  }

  /**
   * @param key for an item, the key of its list
   * @param outer the enclosing part that the schema has converted as a whole, if any
   */
  #collect(part: Part, key: string, outer: Part | undefined): void {
    const { stored, output, children } = part;
    if (stored === output) return;
    const converted = outer ?? (isReshaped(part) ? part : undefined);
    for (const [name, child] of children) this.#collect(child, Array.isArray(output) ? key : name, converted);
    const text = textOf(output);
    if (text === undefined || text === "") return;
    if (output instanceof URL) {
      if (typeof stored === "string" && !isConvertedString(part)) return;
      if (output.password !== "") this.#passwords.add(output.password);
    }
    if (converted === undefined) this.#supplied.set(key, (this.#supplied.get(key) ?? new Set<string>()).add(text));
    else this.#converted.add(text);
    const mayAddSecret =
      converted === undefined ? output instanceof URL && output.password !== "" : !contains(converted.stored, text);
    if (!mayAddSecret) return;
    const parts = this.#resolved.get(key) ?? [];
    this.#resolved.set(key, parts);
    parts.push(part);
  }
}

function isConvertedString({ stored, output }: Part): boolean {
  if (typeof stored !== "string") return false;
  if (output instanceof URL) return !URL.canParse(stored) || new URL(stored).href !== output.href;
  return typeof output === "string" && output !== stored;
}

/** Whether a stored scalar has the whole text, in any case. Its conversion has then added nothing. */
function contains(stored: unknown, text: string): boolean {
  return !isReference(stored) && String(stored).toLowerCase().includes(text.toLowerCase());
}

function textOf(value: unknown): string | undefined {
  if (value instanceof URL) return value.href;
  return typeof value === "string" ? value : undefined;
}

/** The text of a string or a URL, or the texts in a list and in its inner lists. */
function textsOf(value: unknown): string[] {
  return [Array.isArray(value) ? value.flatMap(textsOf) : (textOf(value) ?? [])].flat();
}
