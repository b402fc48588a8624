import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { expect, test } from "vitest";

const require = createRequire(import.meta.url);
const { subset } = require("semver") as { subset(range: string, wider: string): boolean };

interface Locked {
  readonly engines?: { readonly node?: string };
}

const { packages } = JSON.parse(readFileSync("package-lock.json", "utf8")) as { packages: Record<string, Locked> };

/** Reads a claim such as "Node.js 22 (from 22.12), or 24 or later" as a range. */
function rangeIn(document: string): string {
  const [claim = ""] = /Node\.js \d.*? or later/.exec(readFileSync(document, "utf8")) ?? [];
  return [...claim.matchAll(/\(from ([\d.]+)\)|([\d.]+) or later/g)]
    .map(([, from, onwards]) => (from === undefined ? `>=${onwards}` : `^${from}`))
    .join(" || ");
}

// With `engine-strict`, npm fails for a package that does not match. It always omits an optional one that does not
// match, together with its dependents, such as the native binding. Only the WebAssembly fallbacks are not needed.
test("a clone installs on every Node.js version that the README names", () => {
  const range = rangeIn("README.md");
  const stricter = Object.entries(packages)
    .filter(([path, { engines }]) => !path.includes("wasm") && !subset(range, engines?.node ?? "*"))
    .map(([path, { engines }]) => `${path}: ${engines?.node}`);
  expect(stricter).toEqual([]);
  expect(packages[""]?.engines?.node).toBe(range);
});
