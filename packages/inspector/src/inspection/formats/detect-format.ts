import type { ConfigFormat } from "../../view.ts";

export const configFormats: readonly ConfigFormat[] = ["json", "yaml", "toml", "properties", "text"];

/** The format that the extension of a file or znode declares, in any case and before an optional `.gz`. */
export function formatOfName(name: string): ConfigFormat | undefined {
  const extension = /\.(json|ya?ml|toml|properties)(?:\.gz)?$/i.exec(name)?.[1]?.toLowerCase();
  return extension === "yml" ? "yaml" : configFormats.find((format) => format === extension);
}

/**
 * The formats that a stored configuration may have, strictest first; none for plain text. The znode's name takes
 * precedence over the text, except that JSON is never read as TOML or properties.
 */
export function storedFormats(path: string, text: string): readonly ConfigFormat[] {
  const [named, apparent] = [formatOfName(path), formatsOfText(text)];
  return named === undefined || (apparent[0] === "json" && named !== "yaml") ? apparent : [named];
}

const sampleLength = 64 * 1024;
const maxLineLength = 500;

const tomlHeader = /^\[\[?[\w\s."'-]+\]\]?\s*(?:#.*)?$/;
const assignment = /^(?:"[^"]*"|'[^']*'|\\.|[^\s=:\\"'<])+\s*=\s*(.*)$/;
const tomlScalar = /^(?:true|false|[+-]?(?:0|[1-9][\d_]*)(?:\.\d+)?|\d{4}-\d\d-\d\d[\dTZ:.+-]*)(?:\s+#.*)?$/;
/** `port:80` or `server.port 80`. */
const otherProperty = /^(?:[\w.-]+:|[\w-]+\.[\w.-]+\s)/;
const yamlMarker = /^(?:%YAML|(?:---|-|\?|&\w+|!!\w+)(?:\s|$))/;
const yamlKey = /^(?:"[^"]*"|'[^']*'|[^\s=]+)\s*:(?:\s|$)/;
const yamlKeyWithSpaces = /^[^=:]+:(?:\s|$)/;

/**
 * The formats that a string appears to be written in, strictest first; none for plain text or a single JSON value such
 * as `10`. This goes by the shape of the first lines and never by parsing: most broken JSON is valid YAML, and every
 * text is valid as properties.
 */
export function formatsOfText(text: string): readonly ConfigFormat[] {
  const lines = significantLines(text);
  const [first] = lines;
  if (first === undefined) return [];
  if (first.startsWith("[")) return isTomlTable(first, lines) ? ["toml"] : ["json"];
  // A quoted key whose line ends as in JSON has lost its opening brace.
  if (/^(?:\{|\/\*)|^"[^"]*"\s*:(?:.*,|[^{]*\}|\s*\{)$/.test(first)) return ["json"];
  if (assignment.test(first)) return formatsOfAssignments(lines);
  if (/^"(?:[^"\\]|\\.)*"$/.test(first)) return [];
  if (yamlMarker.test(first) || yamlKey.test(first)) return ["yaml"];
  // One line with a colon after several words is more likely a sentence.
  const isMapping = lines.length > 1 && lines.slice(0, 2).every((line) => yamlKeyWithSpaces.test(line));
  return isMapping ? ["yaml"] : [];
}

/**
 * Whether a string has only comments, or starts with a property and has no TOML table. Every string is valid as
 * properties, so parsing cannot tell them from a broken document.
 */
export function mayBeProperties(text: string): boolean {
  const lines = significantLines(text);
  const [first] = lines;
  if (first === undefined) return text.trim() !== "";
  const [apparent] = formatsOfText(text);
  if (apparent === "json" || apparent === "yaml" || lines.some((line) => tomlHeader.test(line))) return false;
  return assignment.test(first) || otherProperty.test(first);
}

/** The first lines, without indentation, blank lines and the comments of any format. */
function significantLines(text: string): readonly string[] {
  return text
    .trimStart()
    .slice(0, sampleLength)
    .split(/\r\n?|\n/)
    .map((line) => line.trim().slice(0, maxLineLength))
    .filter((line) => line !== "" && !/^(?:#|!(?!!\w)|\/\/)/.test(line));
}

/** A header alone could be a JSON array. */
function isTomlTable(first: string, lines: readonly string[]): boolean {
  const isHeader = tomlHeader.test(first) || /^\[\[?[a-z_][\w.-]*$/i.test(first);
  return isHeader && lines.some((line) => assignment.test(line));
}

/** TOML quotes its strings and has tables. Lines such as `port = 80` are valid in both formats. */
function formatsOfAssignments(lines: readonly string[]): readonly ConfigFormat[] {
  if (lines.some((line) => tomlHeader.test(line))) return ["toml"];
  const values = lines.flatMap((line) => assignment.exec(line)?.[1] ?? []);
  const quoted = values.filter((value) => /^(?:["'[]|\{.*=)/.test(value)).length;
  const bare = values.filter((value) => !tomlScalar.test(value)).length - quoted;
  if (quoted > 0 && quoted >= bare) return ["toml"];
  return bare === 0 && !hasKeyWithSubKey(lines) ? ["toml", "properties"] : ["properties"];
}

/** In TOML, `retry` cannot be both a value and the table of `retry.max`. */
function hasKeyWithSubKey(lines: readonly string[]): boolean {
  const keys = new Set(lines.flatMap((line) => /^([\w.-]+)\s*=/.exec(line)?.[1] ?? []));
  return [...keys].some((key) => [...key.matchAll(/\./g)].some(({ index }) => keys.has(key.slice(0, index))));
}
