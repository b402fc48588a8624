/** Stack traces show the names of the built files. If a chunk fails here, add it to `chunkNames` in scripts/bundle.mjs. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { expect, test } from "vitest";

/** The project's own modules in a built ES module. */
function modulesOf(file: string): string[] {
  if (!existsSync(`${file}.map`)) return [];
  const { sources } = JSON.parse(readFileSync(`${file}.map`, "utf8")) as { sources: string[] };
  return sources.filter((source) => source.endsWith(".ts")).map((source) => resolve(file, "..", source));
}

/** Whether a chunk has the name of one module, and also has code that this module does not import, even indirectly. */
function isMisnamed(file: string): boolean {
  const modules = modulesOf(file);
  // The bundler numbers chunks that have the same name.
  const name = basename(file, ".js").replace(/\d+$/, "");
  const namesake = modules.findLast((module) =>
    [`${name}.ts`, join(name, "index.ts")].some((end) => module.endsWith(join("/", end))),
  );
  if (namesake === undefined) return false;
  const used = new Set([namesake]);
  for (const module of used) {
    const imports = readFileSync(module, "utf8").matchAll(/^(?:import|export) (?!type )[^;]*?from "(\.[^"]+\.ts)"/gm);
    for (const [, path = ""] of imports) used.add(resolve(module, "..", path));
  }
  return modules.some((module) => !used.has(module));
}

const filesOf = (name: string, extension: string): string[] =>
  readdirSync(join("packages", name, "dist")).filter((file) => file.endsWith(extension));

const packages = readdirSync("packages").filter((name) => existsSync(join("packages", name, "package.json")));

test.for(packages)("no chunk of %s is named after a module that is unrelated to its other code", (name) => {
  expect(filesOf(name, ".js").filter((file) => isMisnamed(join("packages", name, "dist", file)))).toEqual([]);
});

test.for(packages)("each CommonJS chunk of %s has the name of an ES module", (name) => {
  const chunks = filesOf(name, ".cjs").filter((file) => file !== "rolldown-runtime.cjs");
  expect(filesOf(name, ".js")).toEqual(expect.arrayContaining(chunks.map((file) => file.replace(/cjs$/, "js"))));
});

test.for([
  ["NodeLease", "recipes"],
  ["RequestExecutor", "operations"],
  ["WireSession", "wire"],
  ["ServerError", "common"],
])("both builds of core have %s in the chunk %s", ([name, chunk]) => {
  for (const extension of ["js", "cjs"])
    expect(readFileSync(`packages/core/dist/${chunk}.${extension}`, "utf8")).toContain(`var ${name} = class`);
});
