import {
  type BuiltInCodecName,
  type Codec,
  type CodecValue as CoreCodecValue,
  codecOf,
  type LoadedCodec,
  utf8,
} from "@quorate/core/internal";
import { json } from "./editing/json.ts";
import { propertiesSyntax } from "./editing/properties.ts";
import type { Syntax } from "./editing/syntax.ts";
import { tomlSyntax } from "./editing/toml.ts";
import { yamlSyntax, yamlValue } from "./editing/yaml.ts";
import { MissingPackageError } from "./errors.ts";
import { assertPropertiesWithinLimits } from "./limits/properties.ts";
import { assertTomlWithinLimits } from "./limits/toml.ts";

export interface ConfigCodec extends LoadedCodec {
  /** The syntax for changes in place; undefined if documents are only written as a whole. */
  readonly syntax?: Syntax | undefined;
}

/** @throws InvalidArgumentError, MissingPackageError */
export async function loadCodec(
  codec: CodecName | Codec,
  context: { readonly op: string; readonly path: string },
): Promise<ConfigCodec> {
  if (isParsed(codec)) return parsedCodecs[codec]();
  const loaded = codecOf(codec, context, Object.keys(parsedCodecs));
  return codec === "json" ? { ...loaded, syntax: json } : loaded;
}

/**
 * The codec that `ConfigWatcher` uses under this name, for programs that handle such texts elsewhere.
 *
 * @throws MissingPackageError
 */
export function codecNamed(name: CodecName): Promise<Codec> {
  return loadCodec(name, { op: "codec", path: "" });
}

function isParsed(codec: CodecName | Codec): codec is ParsedCodecName {
  return typeof codec === "string" && Object.hasOwn(parsedCodecs, codec);
}

/**
 * - `json`: any JSON value.
 * - `yaml`: one YAML 1.2 document; needs the package `yaml`.
 * - `toml`: needs the package `smol-toml`.
 * - `properties`: Java's `.properties` in UTF-8, a flat object of texts; needs the package `dot-properties`.
 * - `text`: UTF-8.
 * - `bytes`: the bytes themselves.
 */
export type CodecName = BuiltInCodecName | ParsedCodecName;

/** The codecs that need a package of their own. */
export type ParsedCodecName = "yaml" | "toml" | "properties";

/** The value type of a codec without a schema. */
export type CodecValue<C> = C extends "properties" ? Readonly<Record<string, string>> : CoreCodecValue<C>;

/** Each parser is loaded on the first request for its codec, because nobody needs all of them. */
const parsedCodecs: Readonly<Record<ParsedCodecName, () => Promise<LoadedCodec & { readonly syntax: Syntax }>>> = {
  yaml: async () => {
    const yaml = await loadYaml();
    return {
      name: "yaml",
      label: "YAML",
      acceptsEmpty: false,
      decode: (data) => yamlValue(yaml, utf8(data)),
      encode: (value) => yaml.stringify(value),
      syntax: yamlSyntax(yaml),
    };
  },

  toml: async () => {
    const toml = await loadToml();
    return {
      name: "toml",
      label: "TOML",
      acceptsEmpty: false,
      decode: (data) => {
        const text = utf8(data);
        assertTomlWithinLimits(text);
        return toml.parse(text);
      },
      encode: (value) => toml.stringify(withoutNull(value)),
      syntax: tomlSyntax(toml),
    };
  },

  properties: async () => {
    const properties = await loadProperties();
    return {
      name: "properties",
      label: ".properties",
      acceptsEmpty: false,
      decode: (data) => {
        const text = utf8(data);
        assertPropertiesWithinLimits(text);
        // This avoids the library's parse(), which loses a key named __proto__.
        return Object.fromEntries(properties.parseLines(text).filter((line) => Array.isArray(line)));
      },
      encode: (value) => properties.stringify(pairsOf(value), { latin1: false, lineWidth: null }),
      syntax: propertiesSyntax(properties),
    };
  },
};

/** TOML has no null, and the library leaves such keys out. */
function withoutNull(value: unknown): unknown {
  if (value === null) throw new TypeError("no TOML value");
  if (typeof value === "object" && value !== null) for (const item of Object.values(value)) withoutNull(item);
  return value;
}

/** The format has no form for nested objects. */
function pairsOf(value: unknown): string[][] {
  if (typeof value !== "object" || value === null || Array.isArray(value)) throw new TypeError("not an object");
  return Object.entries(value)
    .filter(([, item]) => item !== undefined)
    .map(([key, item]) => {
      if (item === null || typeof item === "object" || typeof item === "function") throw new TypeError("not a text");
      return [key, String(item)];
    });
}

/**
 * Loads the parsers, which users install if their documents need them. Each `import()` names its package in a `try` block of its own, which
 * tells bundlers that the package may be missing.
 *
 * @module
 */

/** @throws MissingPackageError */
async function loadYaml(): Promise<typeof import("yaml")> {
  try {
    return await import("yaml");
  } catch (error) {
    throw new MissingPackageError("yaml", "yaml", error);
  }
}

/** @throws MissingPackageError */
async function loadToml(): Promise<typeof import("smol-toml")> {
  try {
    return await import("smol-toml");
  } catch (error) {
    throw new MissingPackageError("toml", "smol-toml", error);
  }
}

/** @throws MissingPackageError */
async function loadProperties(): Promise<typeof import("dot-properties")> {
  try {
    return await import("dot-properties");
  } catch (error) {
    throw new MissingPackageError("properties", "dot-properties", error);
  }
}
