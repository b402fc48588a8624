import { isDeepStrictEqual } from "node:util";
import type { Format } from "./format.ts";
import type { Invalid } from "./issues.ts";
import { replaced, valueAt } from "./leaves.ts";
import { copyOf, isRecord } from "./values.ts";

type Path = readonly string[];

/**
 * Rejects a default that is the schema's output, such as `schema.parse({})`: the schema converts one of its keys, and
 * supplies exactly the given value if that key is omitted, and a second conversion would change that key again.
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
  const isSection = (path: Path): boolean => isRecord(valueAt(given, path)) && isRecord(valueAt(output, path));
  const keys = paths.filter((path) => !isSection(path));
  for (const path of paths) {
    const supplied = await format.validate(copyOf(without(given, path)));
    if (supplied.kind !== "value" || differs(valueAt(supplied.value, path), valueAt(given, path))) continue;
    for (const key of keys.filter((each) => isWithin(each, path)))
      if (await convertsTwice(format, given, key, valueAt(output, key)))
        return { kind: "invalid", reason: "unencodable", issues: [{ path: key, message }] };
  }
  return undefined;
}

/** False for an idempotent conversion, as `toLowerCase()` is, and for one to a type that the schema does not accept. */
async function convertsTwice(
  format: Pick<Format<unknown>, "validate">,
  given: unknown,
  path: Path,
  converted: unknown,
): Promise<boolean> {
  const again = await format.validate(copyOf(replaced(given, [{ path, value: converted }], ({ value }) => value)));
  if (again.kind === "value") return differs(converted, valueAt(again.value, path));
  // A limit may reject the converted value, as it does milliseconds in place of seconds.
  return isConverted(
    valueAt(given, path),
    converted,
    (one, other) => typeOf(one) === typeOf(other) && differs(one, other),
  );
}

const differs = (one: unknown, other: unknown): boolean => !isDeepStrictEqual(copyOf(one), copyOf(other));
const typeOf = (value: unknown): string => Object.prototype.toString.call(value);
const isWithin = (path: Path, section: Path): boolean => section.every((key, index) => key === path[index]);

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
function isConverted(given: unknown, output: unknown, test = differs): boolean {
  if (given === undefined || output === undefined) return false;
  if (isRecord(given) && isRecord(output))
    return Object.keys(given).some((key) => isConverted(given[key], output[key], test));
  if (Array.isArray(given) && Array.isArray(output))
    return given.some((item, at) => isConverted(item, output[at], test));
  return test(given, output);
}

function without(value: unknown, [key, ...rest]: Path): unknown {
  if (key === undefined || !isRecord(value)) return value;
  const others = Object.fromEntries(Object.entries(value).filter(([name]) => name !== key));
  return rest.length === 0 ? others : { ...others, [key]: without(value[key], rest) };
}
