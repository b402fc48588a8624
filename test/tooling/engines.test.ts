import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { expect, test } from "vitest";

const require = createRequire(import.meta.url);
const { subset } = require("semver") as { subset(range: string, wider: string): boolean };

interface Locked {
  readonly optional?: boolean;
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

// With `engine-strict`, npm omits an optional package that does not match, and fails for any other.
test("a clone installs on every Node.js version that the README names", () => {
  const range = rangeIn("README.md");
  const stricter = Object.entries(packages)
    .filter(([, { optional, engines }]) => !optional && !subset(range, engines?.node ?? "*"))
    .map(([path, { engines }]) => `${path}: ${engines?.node}`);
  expect(stricter).toEqual([]);
  expect(packages[""]?.engines?.node).toBe(range);
});
