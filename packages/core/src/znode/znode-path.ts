import { invalidArgument } from "../arguments/ranges.ts";

const context = { op: "znodePath" };

/**
 * A template tag that builds a path from keys, such as user input. Each value stays inside its path component, and
 * distinct strings give distinct paths. The template's own text is not encoded.
 *
 * A value is encoded as by `encodeURIComponent()`. Where that gives no valid component, an empty component becomes `%`,
 * `.` and `..` become `%2E` and `%2E%2E`, and a lone surrogate becomes `%uD800` or the like.
 *
 * Separate several values with a character that is encoded inside a value, such as `/` or `:`. With `${a}-${b}`, the
 * pairs ("x-y", "z") and ("x", "y-z") give the same path.
 *
 * The number `7` and the string `"7"` are the same key.
 *
 * @example
 * ```ts
 * import { znodePath } from "@quorate/core";
 *
 * const user = "ann/../bob";
 * console.log(znodePath`/locks/users/${user}`); // /locks/users/ann%2F..%2Fbob
 * ```
 *
 * @throws InvalidArgumentError if a value is not a string, a number or a bigint, or if it is not used as a tag
 */
export function znodePath(template: TemplateStringsArray, ...values: readonly (string | number | bigint)[]): string {
  if (!Array.isArray(template) || template.length !== values.length + 1 || !template.every(isString)) {
    throw invalidArgument("znodePath", "the tag of a valid template literal", template, context);
  }
  let path = template[0] as string;
  for (const [index, value] of values.entries()) {
    const text = template[index + 1] as string;
    path += encodeValue(value);
    const slash = text.indexOf("/");
    if (slash !== -1) path = escapeLastComponent(path + text.slice(0, slash)) + text.slice(slash);
    else path = index === values.length - 1 ? escapeLastComponent(path + text) : path + text;
  }
  return path;
}

function isString(value: unknown): value is string {
  return typeof value === "string";
}

function encodeValue(value: unknown): string {
  if (!isString(value) && typeof value !== "number" && typeof value !== "bigint") {
    throw invalidArgument("each value in znodePath", "a string, a number or a bigint", value, context);
  }
  // encodeURIComponent() throws on a lone surrogate. split() puts those at the odd indexes.
  return String(value)
    .split(/(\p{Surrogate})/u)
    .map((part, index) =>
      index % 2 === 0 ? encodeURIComponent(part) : `%u${part.charCodeAt(0).toString(16).toUpperCase()}`,
    )
    .join("");
}

/** No other key has these encodings, because `encodeURIComponent()` never writes a bare `%` or `%2E`. */
function escapeLastComponent(path: string): string {
  const start = path.lastIndexOf("/") + 1;
  const component = path.slice(start);
  if (component === "") return `${path}%`;
  return component === "." || component === ".." ? path.slice(0, start) + "%2E".repeat(component.length) : path;
}
