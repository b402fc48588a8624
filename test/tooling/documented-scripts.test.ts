import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

function scriptsOf(directory: string): Record<string, string> {
  const text = readFileSync(join(directory, "package.json"), "utf8");
  return (JSON.parse(text) as { scripts: Record<string, string> }).scripts;
}

/** Uses no git, because the quick tier needs only Node.js. */
function readPages(directory: string): string[] {
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    if (/^(\..*|node_modules|dist|site|coverage|test-results)$/.test(entry.name)) return [];
    const path = join(directory, entry.name);
    if (entry.isDirectory()) return readPages(path);
    return path.endsWith(".md") ? [readFileSync(path, "utf8")] : [];
  });
}

const scripts = scriptsOf(".");
const pages = readPages(".").join("\n");
// Tables and lists name scripts such as `check:lint` without "npm run".
const mentions = new Set(pages.match(/(?<=npm (?:run )?)[\w:-]+|(?<=`)\w+:[\w-]+/g));
const named = Object.keys(scripts).filter((name) => mentions.has(name));
const examples = [...new Set(pages.match(/(?<=npm start --workspace )examples\/[\w-]+/g))];

function firstCommandOf(name: string): string {
  const [first = ""] = (scripts[name] ?? "").split(" && ");
  const delegate = /^npm run (\S+)/.exec(first)?.[1];
  return delegate === undefined ? first : firstCommandOf(delegate);
}

test("the search of the pages finds scripts in commands and in tables", () => {
  expect(named).toEqual(expect.arrayContaining(["test", "bench:check", "check:lint"]));
  expect(examples).toContain("examples/hot-config");
});

// `test:latest-peers` installs into a copy, and must not change the checkout.
const runInCheckout = named.filter((name) => name !== "test:latest-peers");

test.for(runInCheckout)("npm run %s installs its dependencies first", (name) => {
  // The minimal installation omits the workspaces that have these scripts' tools.
  const needsAll = /^(bench|check|format|docs)\b/.test(name);
  expect(firstCommandOf(name)).toContain(`node scripts/set-up.mjs${needsAll ? " all" : ""}`);
});

test.for(examples)("npm start --workspace %s installs its dependencies first", (directory) => {
  expect(scriptsOf(directory)["prestart"]).toContain("scripts/set-up.mjs");
});

test("prepare installs nothing, because it runs during an installation", () => {
  expect(firstCommandOf("prepare")).not.toContain("set-up.mjs");
});
