import { checkStoredForm, copyOf } from "@quorate/core/internal";
import { type Format } from "@quorate/core/recipe";
import { ConfigInvalidError } from "./errors.ts";

/**
 * Checks that a tree's default is not the schema's output. A default that fails validation alone is accepted, because
 * the other layers may complete it.
 *
 * @throws ConfigInvalidError
 */
export async function assertStoredForm(format: Format<unknown>, given: object, path: string): Promise<void> {
  const output = await format.validate(copyOf(given));
  const invalid = output.kind === "value" ? await checkStoredForm(format, given, output.value) : undefined;
  if (invalid === undefined) return;
  const { reason, issues } = invalid;
  throw new ConfigInvalidError(`open ${path}: the default is invalid`, { op: "open", path, reason, issues });
}
