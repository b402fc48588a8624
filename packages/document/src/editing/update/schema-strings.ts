/**
 * Rule 4: a string that the schema has made is never written, and a converted string is never overwritten. Either may
 * contain a secret.
 *
 * @module
 */
import { type DecodeResult, isReference, isShared, isUrl, partsOf } from "@quorate/core/internal";
import type { Path } from "../editor.ts";
import { UnknownFormError } from "../errors.ts";
import { valueAt } from "../same.ts";
import { isReshaped, type Part, partAt } from "./parts.ts";

export class SchemaStrings {
  readonly #root: Part;
  /** The strings that the schema has made of another stored value, such as a secret of its name. */
  readonly #converted = new Set<unknown>();
  /** The strings that the schema has supplied, such as a default from the environment, by the name of their key. */
  readonly #supplied = new Map<PropertyKey | undefined, Set<unknown>>();
  /** The keys that the last merge has left to the schema, by `idOf()` their path. */
  readonly #omitted = new Map<string, Path>();
  /** Those that turned out to be other keys of the same name. */
  readonly #unrelated = new Set<string>();

  constructor(root: Part) {
    this.#root = root;
    this.#collect(root, "", false);
    if (this.#converted.size === 0) return;
    // A string that is stored already is not a secret.
    for (const content of partsOf([root.stored]).values()) for (const item of content) this.#converted.delete(item);
  }

  /** @throws UnknownFormError if `next` must not be written in the place of the part */
  assertWritable(part: Part, next: unknown, path: Path): void {
    if (this.#converted.has(next) || isConvertedString(part) || keepsSuppliedPassword(part, next))
      throw new UnknownFormError("is a string that the schema has made, and may contain a secret", path);
    // No comparison can see its private state, and `toJSON()` may hide a password.
    if (isReference(next) && isShared(next) && !isUrl(next))
      throw new UnknownFormError("is an instance, whose stored form is unknown", path);
  }

  /** Whether to leave a key to the schema, which has supplied this value for a key of that name. A copy has such keys. */
  omits(value: unknown, path: Path): boolean {
    if (this.#supplied.get(path.at(-1))?.has(value) !== true || this.#unrelated.has(idOf(path))) return false;
    this.#omitted.set(idOf(path), path);
    return true;
  }

  /**
   * Stops omitting the keys for which the schema supplies nothing. They only share a name with a default, as the `host`
   * of a replica does with that of the database.
   *
   * @param result what the schema returns for the merged document
   * @returns whether there were any
   */
  restoreUnrelatedKeys(result: DecodeResult<unknown>): boolean {
    const invalid = new Set(result.kind === "invalid" ? result.issues.map(({ path }) => idOf(path ?? [])) : []);
    const count = this.#unrelated.size;
    for (const [id, path] of this.#omitted) {
      const isMissing = result.kind === "value" ? valueAt(result.value, path) === undefined : invalid.has(id);
      if (isMissing && !isInDefault(this.#root, path)) this.#unrelated.add(id);
    }
    this.#omitted.clear();
    return this.#unrelated.size > count;
  }

  #collect(part: Part, key: string, isInConverted: boolean): void {
    const { stored, output, children } = part;
    if (stored === output) return;
    const isConverted = isInConverted || isReshaped(part);
    for (const [name, child] of children) this.#collect(child, name, isConverted);
    if (typeof output !== "string" || output === "") return;
    if (isConverted) this.#converted.add(output);
    else this.#supplied.set(key, (this.#supplied.get(key) ?? new Set()).add(output));
  }
}

function isConvertedString({ stored, output }: Part): boolean {
  if (typeof stored !== "string") return false;
  if (output instanceof URL) return !URL.canParse(stored) || new URL(stored).href !== output.href;
  return typeof output === "string" && output !== stored;
}

function keepsSuppliedPassword({ stored, output }: Part, next: unknown): boolean {
  if (typeof stored === "string" || !(output instanceof URL) || !(next instanceof URL)) return false;
  return output.password !== "" && next.password === output.password;
}

/** Whether the path leads into a section or a list whose content the schema has supplied. */
function isInDefault(part: Part, [key, ...rest]: Path): boolean {
  if (key === undefined) return false;
  return (!isReference(part.stored) && part.children.size > 0) || isInDefault(partAt(part, key), rest);
}

function idOf(path: Path): string {
  return JSON.stringify(path.map(String));
}
