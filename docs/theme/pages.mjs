// @ts-check
/** Finds the manual's pages. Paths are relative to the repository. */
import { readFileSync } from "node:fs";
import { join, posix, resolve } from "node:path";

export const root = resolve(import.meta.dirname, "../..");

/** @param {string} path */
export function read(path) {
  return readFileSync(join(root, path), "utf8");
}

/** Every Markdown file that links lead to from the README. */
export function findPages() {
  const paths = new Set(["README.md"]);
  for (const path of paths) for (const linked of pagesLinkedIn(read(path), path)) paths.add(linked);
  return [...paths];
}

/** The sections of the manual's index, with the pages that each one lists. A link in prose is not an entry. */
export function sections(index = read("docs/README.md")) {
  const [, ...parts] = index.split(/^## /m);
  return parts
    .map((text) => ({
      title: text.slice(0, text.indexOf("\n")),
      paths: pagesLinkedIn(listItemsOf(text), "docs/README.md"),
    }))
    .filter(({ paths }) => paths.length > 0);
}

/** The page that the README's table of recipes gives for a class. @param {string} name */
export function recipePageOf(name) {
  const rows = read("README.md").split("\n");
  const row = rows.find((line) => line.startsWith("| [") && line.includes(`\`${name}\``));
  return row === undefined ? undefined : pagesLinkedIn(row, "README.md")[0];
}

/** The list items of a document, with their indented continuation lines. @param {string} text */
function listItemsOf(text) {
  return text.match(/^- .*(?:\n +.*)*/gm)?.join("\n") ?? "";
}

/** @param {string} text @param {string} from */
function pagesLinkedIn(text, from) {
  return [...text.matchAll(/\]\(([\w./-]+\.md)[#)]/g)].map(([, target = ""]) => posix.join(from, "..", target));
}
