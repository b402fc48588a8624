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
import { isReshaped, type Part } from "./parts.ts";

const madeBySchema = "is a string that the schema has made, and may contain a secret";

export class SchemaStrings {
  readonly #root: Part;
  /** The strings that the schema has made of another stored value, such as a secret of its name. */
  readonly #converted = new Set<unknown>();
  /** The names of the keys at which the schema has done more to a string than to trim it or change its case. */
  readonly #resolvedKeys = new Set<PropertyKey | undefined>();
  /** The strings that the schema has supplied, such as a default from the environment, by the name of their key. */
  readonly #supplied = new Map<string, Set<unknown>>();
  /** The passwords of the URLs that the schema has supplied or converted. */
  readonly #passwords = new Set<string>();
  #storedValues: ReadonlySet<unknown> | undefined;

  constructor(root: Part) {
    this.#root = root;
    this.#collect(root, "", false);
  }

  /** @throws UnknownFormError if `next` must not be written in the place of the part */
  assertWritable(part: Part, next: unknown, path: Path): void {
    const isMade =
      next instanceof URL ? this.#passwords.has(next.password) : this.#converted.has(next) && !this.#isStored(next);
    if (isMade || isConvertedString(part)) throw new UnknownFormError(madeBySchema, path);
    // No comparison can see its private state, and `toJSON()` may hide a password.
    if (isReference(next) && isShared(next) && !isUrl(next))
      throw new UnknownFormError("is an instance, whose stored form is unknown", path);
  }

  /**
   * Checks a changed key of a copy. In a list or at a new key, the copy's original is unknown, so its string may have been
   * built from any resolved string of that name.
   *
   * @throws UnknownFormError
   */
  assertCopyable(part: Part, next: unknown, path: Path): void {
    if (typeof next !== "string" && !(next instanceof URL)) return;
    if (!this.#resolvedKeys.has(path.at(-1)) || this.#isStored(String(next))) return;
    if (part.stored === undefined || path.some((key) => typeof key === "number"))
      throw new UnknownFormError("may come from a string that the schema has made, and contain a secret", path);
  }

  /**
   * Whether to leave a key to the schema, which has supplied its string, or a string of its list, for a key of that name.
   * A copy may have that string from any object. If the schema does not supply it again, the call rejects by rule 3.
   */
  omits({ output }: Part, next: unknown, key: string, isCopy: boolean): boolean {
    const strings = this.#supplied.get(key);
    const supplied = strings === undefined ? [] : itemsOf(next).filter((item) => strings.has(item));
    if (supplied.length === 0) return false;
    const own = new Set(itemsOf(output));
    return isSame(next, output) || (isCopy && supplied.some((item) => !own.has(item)));
  }

  /** A string that is stored already is not a secret. */
  #isStored(value: unknown): boolean {
    this.#storedValues ??= new Set([...partsOf([this.#root.stored]).values()].flat());
    return this.#storedValues.has(value);
  }

  /** @param key for an item, the key of its list */
  #collect(part: Part, key: string, isInConverted: boolean): void {
    const { stored, output, children } = part;
    if (stored === output) return;
    const isConverted = isInConverted || isReshaped(part);
    for (const [name, child] of children) this.#collect(child, Array.isArray(output) ? key : name, isConverted);
    if (output instanceof URL && (typeof stored !== "string" || isConvertedString(part))) {
      if (output.password !== "") this.#passwords.add(output.password);
      if (isConverted || output.password !== "") this.#resolvedKeys.add(key);
    }
    if (typeof output !== "string" || output === "") return;
    if (!isConverted) {
      this.#supplied.set(key, (this.#supplied.get(key) ?? new Set()).add(output));
      return;
    }
    this.#converted.add(output);
    if (typeof stored !== "string" || folded(stored) !== folded(output)) this.#resolvedKeys.add(key);
  }
}

function isConvertedString({ stored, output }: Part): boolean {
  if (typeof stored !== "string") return false;
  if (output instanceof URL) return !URL.canParse(stored) || new URL(stored).href !== output.href;
  return typeof output === "string" && output !== stored;
}

function folded(text: string): string {
  return text.trim().toLowerCase();
}

/** The items of a list and of its inner lists, or else the value itself. */
function itemsOf(value: unknown): unknown[] {
  return Array.isArray(value) ? value.flatMap(itemsOf) : [value];
}
