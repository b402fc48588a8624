import type { DecodeResult, Invalid } from "@quorate/core/internal";
import { UnknownFormError } from "../errors.ts";
import type { Draft } from "./draft.ts";
import type { Read } from "./fallbacks.ts";
import type { Normalize } from "./leaves.ts";
import { Merge } from "./merge.ts";
import { isGenerated, misreadPaths } from "./read-back.ts";
import { SchemaStrings } from "./schema-strings.ts";
import { assertKeepsStrippedKeys } from "./stripped-keys.ts";

/** How a merged document reaches its readers. */
export interface Target {
  /** Undefined if `read()` encodes the document. */
  readonly normalize: Normalize | undefined;
  /** Undefined without a schema. */
  readonly read: Read | undefined;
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

  const strings = new SchemaStrings(draft.root);
  for (;;) {
    const merge = new Merge({ draft, next, normalize, strings });
    await strings.assertCopiesHaveNoSecret(read);
    assertKeepsStrippedKeys(draft, merge);
    const result = await read(merge.document);
    if (result.kind === "invalid") {
      if (strings.requireOmitted(result.issues.map(({ path }) => path))) continue;
      return result;
    }

    const forms = { wanted: next, written: merge.document, read: outputOf(result) };
    const differences = misreadPaths(draft.root, forms);
    const readAgain = differences.length > 0 ? outputOf(await read(merge.document)) : undefined;
    const misread = differences.filter((path) => !isGenerated(path, forms, readAgain));
    if (misread.length === 0) return { kind: "value", value: merge.document };
    if (!strings.requireOmitted(misread))
      throw new UnknownFormError("would have another value after the schema", misread[0] ?? []);
  }
}

function outputOf(result: DecodeResult<unknown>): unknown {
  return result.kind === "value" ? result.value : undefined;
}
