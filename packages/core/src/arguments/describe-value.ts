/** The type of a value, for error messages about values that may contain secrets or data. */
export function typeOf(value: unknown): string {
  return value === null ? "null" : typeof value;
}

/** Formats a value for an error message, truncating long strings. Do not pass a value that may contain secrets. */
export function describeValue(value: unknown): string {
  if (typeof value === "object" && value !== null) return "an object";
  const text = typeof value === "string" ? JSON.stringify(value) : String(value);
  return text.length <= maxLength ? text : `${text.slice(0, maxLength)}... (${text.length} characters)`;
}

const maxLength = 200;
