import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";

const packages = join(import.meta.dirname, "../../packages");

/** The entry points that only Quorate's own packages import. */
const internalEntries = [
  { directory: "core", subpath: "./internal" },
  { directory: "core", subpath: "./driver" },
  { directory: "document", subpath: "." },
  { directory: "inspector", subpath: "./parts" },
  { directory: "lock", subpath: "./internal" },
];

interface Manifest {
  readonly name: string;
  readonly exports: Readonly<Record<string, { readonly "@quorate/source"?: string }>>;
}

/** The names in lists such as `{ a, type B }`, which `pattern` captures. */
function namesIn(source: string, pattern: RegExp): string[] {
  const entries = [...source.matchAll(pattern)].flatMap(([, list = ""]) => list.split(","));
  return entries.flatMap((entry) => /(?:type )?(\w+)/.exec(entry)?.[1] ?? []);
}

function sourcesOf(directory: string): string[] {
  const root = join(packages, directory, "src");
  const files = readdirSync(root, { recursive: true, encoding: "utf8" }).filter((file) => /\.tsx?$/.test(file));
  return files.map((file) => readFileSync(join(root, file), "utf8"));
}

describe.for(internalEntries)("the entry point $subpath of $directory", ({ directory, subpath }) => {
  const manifest = JSON.parse(readFileSync(join(packages, directory, "package.json"), "utf8")) as Manifest;
  const exportsOf = (entry: string): string[] => {
    const file = manifest.exports[entry]?.["@quorate/source"];
    if (file === undefined) return [];
    return namesIn(readFileSync(join(packages, directory, file), "utf8"), /^export (?:type )?\{([^}]*)\}/gm);
  };
  const exported = exportsOf(subpath);

  test("exports only names that the source of another package imports", () => {
    const imports = new RegExp(`\\{([^{}]*)\\} (?:from |= await import\\()"${manifest.name}${subpath.slice(1)}"`, "g");
    const sources = readdirSync(packages).flatMap(sourcesOf);
    const imported = new Set(sources.flatMap((source) => namesIn(source, imports)));
    expect(exported).not.toEqual([]);
    expect(exported.filter((name) => !imported.has(name))).toEqual([]);
  });

  test("exports no name that another entry point of the package exports", () => {
    const others = Object.keys(manifest.exports).filter((entry) => entry !== subpath);
    const elsewhere = new Set(others.flatMap(exportsOf));
    expect(exported.filter((name) => elsewhere.has(name))).toEqual([]);
  });
});
