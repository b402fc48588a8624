import { isDeepStrictEqual } from "node:util";
import type { Format } from "./format.ts";
import type { Invalid } from "./issues.ts";
import { valueAt } from "./leaves.ts";
import { copyOf, isRecord } from "./values.ts";

type Path = readonly string[];

/**
 * Rejects a default that is the schema's output, such as `schema.parse({})`: the schema converts one of its keys, and
 * supplies exactly the given value if that key is omitted.
 *
 * @param output the schema's output for `given`
 */
export async function checkStoredForm(
  format: Pick<Format<unknown>, "validate">,
  given: unknown,
  output: unknown,
): Promise<Invalid | undefined> {
  let paths: Path[];
  try {
    paths = convertedPaths(given, output);
  } catch {
    // A getter of the output throws. The reader reports that once the default applies.
    return undefined;
  }
  for (const path of paths) {
    const supplied = await format.validate(copyOf(without(given, path)));
    if (
      supplied.kind !== "value" ||
      !isDeepStrictEqual(copyOf(valueAt(supplied.value, path)), copyOf(valueAt(given, path)))
    )
      continue;
    const deepest = convertedPaths(valueAt(given, path), valueAt(output, path))[0] ?? [];
    return { kind: "invalid", reason: "unencodable", issues: [{ path: [...path, ...deepest], message }] };
  }
  return undefined;
}

const message = "is the schema's output and would be converted again; pass the stored form, or omit the key";

/** The keys that the schema converts, each followed by the sections around it. */
function convertedPaths(given: unknown, output: unknown): Path[] {
  if (!isRecord(given)) return [];
  return Object.keys(given).flatMap((key) => {
    const [part, result] = [given[key], valueAt(output, [key])];
    if (!isConverted(part, result)) return [];
    return [...convertedPaths(part, result).map((path) => [key, ...path]), [key]];
  });
}

/** A key that the schema strips or supplies is not converted. */
function isConverted(given: unknown, output: unknown): boolean {
  if (given === undefined || output === undefined) return false;
  if (isRecord(given) && isRecord(output))
    return Object.keys(given).some((key) => isConverted(given[key], output[key]));
  if (Array.isArray(given) && Array.isArray(output)) return given.some((item, at) => isConverted(item, output[at]));
  return !isDeepStrictEqual(copyOf(given), copyOf(output));
}

function without(value: unknown, [key, ...rest]: Path): unknown {
  if (key === undefined || !isRecord(value)) return value;
  const others = Object.fromEntries(Object.entries(value).filter(([name]) => name !== key));
  return rest.length === 0 ? others : { ...others, [key]: without(value[key], rest) };
}
