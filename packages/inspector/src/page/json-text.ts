/** Indentation grows with the depth, so the result can be thousands of times longer than the text. */
const maxIndentation = 4_000_000;

/**
 * Pretty-prints JSON with one value per line. Numbers and strings are copied verbatim, because a number may be too
 * large for JavaScript. Text that would become too long is returned unchanged.
 */
export function prettyPrint(text: string): string {
  if (!isJsonLine(text) || indentationOf(text) > maxIndentation) return text;
  let newLine = "\n";
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[{[]\s*[}\]]|[{}[\],:]|\s+/g, (token) => {
    const [first = ""] = token;
    if (first === '"') return token;
    if (first === ",") return `,${newLine}`;
    if (first === ":") return ": ";
    if (/\s/.test(first)) return "";
    // An empty object or array.
    if (token.length > 1) return `${first}${token.at(-1)}`;
    if (first === "{" || first === "[") {
      newLine += "  ";
      return `${first}${newLine}`;
    }
    newLine = newLine.slice(0, -2);
    return `${newLine}${first}`;
  });
}

/** An upper bound on the whitespace that `prettyPrint()` adds. */
function indentationOf(text: string): number {
  let [depth, total] = [0, 0];
  for (const [token] of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],]/g)) {
    if (token.startsWith('"')) continue;
    if (token === "{" || token === "[") depth++;
    else if (token !== ",") depth--;
    total += 1 + 2 * depth;
  }
  return total;
}

/** Reverses `prettyPrint()`. */
export function minify(text: string): string {
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\s+/g, (token) => (token.startsWith('"') ? token : ""));
}

export function isJsonLine(text: string): boolean {
  return !text.trim().includes("\n") && isJson(text);
}

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
