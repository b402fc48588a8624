/** All strings in a value, such as paths, ids and hosts, in lower case. The page and its server both filter by them. */
export function textOf(value: unknown): string {
  if (typeof value === "string") return value.toLowerCase();
  return typeof value === "object" && value !== null ? Object.values(value).map(textOf).join("\n") : "";
}
