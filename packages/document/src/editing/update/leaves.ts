import { types } from "node:util";
import { findDroppedEntries } from "@quorate/core/internal";
import type { Path } from "../editor.ts";
import { EditError, UnknownFormError } from "../errors.ts";
import type { Part } from "./parts.ts";

/** The value that readers will decode for a scalar or an instance. Throws if the format cannot represent it. */
export type Normalize = (value: unknown) => unknown;

/**
 * A new scalar or instance, as readers will decode it.
 *
 * @param normalize undefined for a custom codec, whose whole document is encoded instead
 * @throws EditError
 */
export function writtenLeaf({ stored, output }: Part, next: unknown, path: Path, normalize?: Normalize): unknown {
  if (normalize === undefined) return next;
  let written: unknown;
  try {
    written = Object.is(next, -0) ? 0 : normalize(next);
  } catch {
    throw new (types.isMap(next) || types.isSet(next) ? UnknownFormError : EditError)(
      `${Number.isNaN(next) ? "NaN " : ""}cannot be written in this format`,
      path,
    );
  }
  const dropped = findDroppedEntries(next, { written, stored, known: [output] });
  if (dropped !== undefined) throw new UnknownFormError(dropped.message, [...path, ...dropped.path]);
  return written;
}
