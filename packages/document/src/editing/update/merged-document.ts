import type { DecodeResult, Invalid } from "@quorate/core/internal";
import { UnknownFormError } from "../errors.ts";
import type { Draft } from "./draft.ts";
import type { Normalize } from "./leaves.ts";
import { Merge } from "./merge.ts";
import { isGenerated, misreadPaths } from "./read-back.ts";
import { SchemaStrings } from "./schema-strings.ts";
import { assertKeepsStrippedKeys } from "./stripped-keys.ts";

/** How a merged document reaches its readers. */
export interface Target {
  /** Undefined if `read()` encodes the document. */
  readonly normalize: Normalize | undefined;
  /** The schema's output for a document, which it must not mutate. Undefined without a schema. */
  readonly read: ((document: unknown) => Promise<DecodeResult<unknown>>) | undefined;
}

/**
 * Applies a callback's changes to the stored value, by the five rules of the README. A schema has no inverse, so no
 * value is converted back.
 *
 * @param next the callback's result
 * @throws EditError
 */
export async function mergedDocument(
  { normalize, read }: Target,
  draft: Draft,
  next: unknown,
): Promise<{ readonly kind: "value"; readonly value: unknown } | Invalid> {
  if (read === undefined)
    return { kind: "value", value: new Merge({ draft, next, normalize, strings: undefined }).document };

  const merge = new Merge({ draft, next, normalize, strings: new SchemaStrings(draft.root) });
  assertKeepsStrippedKeys(draft, merge);
  const result = await read(merge.document);
  if (result.kind === "invalid") return result;

  const forms = { wanted: next, written: merge.document, read: outputOf(result) };
  const misread = misreadPaths(draft.root, forms);
  if (misread.length > 0) {
    const readAgain = outputOf(await read(merge.document));
    const path = misread.find((each) => !isGenerated(each, forms, readAgain));
    if (path !== undefined) throw new UnknownFormError("would have another value after the schema", path);
  }
  return { kind: "value", value: merge.document };
}

function outputOf(result: DecodeResult<unknown>): unknown {
  return result.kind === "value" ? result.value : undefined;
}
