import { type DecodeResult, isReference, treeOf } from "@quorate/core/internal";
import { isSame, valueAt } from "../same.ts";
import { type Part, pathOf } from "./parts.ts";

/** The schema's output for a document, which it must not mutate. */
export type Read = (document: unknown) => Promise<DecodeResult<unknown>>;

/**
 * Whether the output of each part is a fallback, as from `.catch()`. Unlike a resolved placeholder, a fallback does not
 * depend on the stored text.
 */
export async function areFallbacks(root: Part, parts: readonly Part[], read: Read): Promise<boolean> {
  if (parts.some(({ stored }) => stored === undefined || isReference(stored))) return false;
  const probe = { document: treeOf(root.stored, (leaf) => leaf) };
  const paths = parts.map((part) => ["document", ...pathOf(part)]);
  for (const path of paths) Reflect.set(valueAt(probe, path.slice(0, -1)) as object, path.at(-1) ?? "", "?");
  const result = await read(probe.document).catch(() => undefined);
  if (result?.kind !== "value") return false;
  return parts.every(({ output }, at) => isSame(valueAt({ document: result.value }, paths[at] ?? []), output));
}
