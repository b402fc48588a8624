import { execFile } from "node:child_process";
import { readdirSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { promisify } from "node:util";
import { beforeAll, expect, test } from "vitest";
import { selectTiers, tiers } from "../support/runner/tiers.ts";

interface Listed {
  readonly projectName: string;
  readonly file: string;
}

/** The files that vitest would run with these arguments, each once for every project that includes it. */
async function list(...args: readonly string[]): Promise<readonly Listed[]> {
  const command = ["node_modules/vitest/vitest.mjs", "list", "--filesOnly", ...args, "--json"];
  const { stdout } = await promisify(execFile)(process.execPath, command);
  return JSON.parse(stdout) as Listed[];
}

function testFilesIn(directory: string): string[] {
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) return /^(node_modules|dist)$/.test(entry.name) ? [] : testFilesIn(path);
    return entry.name.endsWith(".test.ts") ? [path] : [];
  });
}

const names = (listed: readonly Listed[]): string[] =>
  listed.map(({ projectName, file }) => `${projectName}: ${relative(".", file)}`).sort();

let all: readonly Listed[];

beforeAll(async () => {
  all = await list();
});

test("every test file of every project is in exactly one tier", async () => {
  const byTier = await Promise.all(tiers.map((tier) => list("--mode", tier)));
  expect(names(byTier.flat())).toEqual(names(all));
});

test("every test file is in a project", () => {
  const included = new Set(all.map(({ file }) => resolve(file)));
  const expected = ["examples", "packages", "test"].flatMap(testFilesIn);
  expect(expected.filter((path) => !included.has(resolve(path)))).toEqual([]);
});

test("selectTiers() rejects a mode that is not a tier", () => {
  expect(() => selectTiers("quick,fast", [])).toThrow('got "fast"');
});
