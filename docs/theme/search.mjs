// @ts-check
/**
 * Replaces TypeDoc's search, which indexes a page as a whole, matches inside words and shows no excerpts. Its dialog
 * stays: without its own index, it only opens, closes and handles the arrow keys.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { deflateSync } from "node:zlib";
import { Comment, ReflectionKind, Slugger } from "typedoc";

/** @import { DeclarationReflection, DocumentReflection, ProjectReflection, Router } from "typedoc" */

/**
 * @typedef {object} Row
 * @property {"manual" | "export" | "member" | "inherited" | "internals"} kind
 * @property {string} title
 * @property {string} parent the page of a section, the module of an export, or the owner of a member
 * @property {string} url
 * @property {string} text
 */

/** @param {ProjectReflection} project @param {Router} router @param {string} site */
export function writeSearch(project, router, site) {
  const declarations = project.getChildrenByKind(ReflectionKind.Module).flatMap((module) => [
    module,
    // A reference leads to the same page as its target.
    ...(module.children ?? [])
      .filter((one) => !one.isReference())
      .flatMap((one) => [one, ...(one.children ?? []).filter((member) => !member.kindOf(ReflectionKind.Constructor))]),
  ]);
  const rows = [
    ...(project.documents ?? []).flatMap((page) => sectionRows(page, router.getFullUrl(page))),
    ...declarations.map((one) => declarationRow(one, router.getFullUrl(one))),
  ];
  const library = join(createRequire(import.meta.url).resolve("minisearch"), "../../umd/index.js");
  // One script, because a page that is opened from a file cannot fetch data or import modules.
  const parts = [
    `globalThis.searchRows = "${deflateSync(JSON.stringify({ rows })).toString("base64")}";`,
    ...[library, join(import.meta.dirname, "search-dialog.js")].map((file) => readFileSync(file, "utf8")),
  ];
  writeFileSync(join(site, "assets/search.js"), parts.join("\n").replace(/^\/\/# sourceMappingURL=.*/m, ""));
}

/** @param {DeclarationReflection} declaration @param {string} url @returns {Row} */
function declarationRow({ name, parent, comment, signatures, getSignature, inheritedFrom }, url) {
  const { summary = [] } = comment ?? signatures?.[0]?.comment ?? getSignature?.comment ?? {};
  const isExport = parent?.kindOf([ReflectionKind.Module, ReflectionKind.Project]) === true;
  const text = plainText(Comment.combineDisplayParts(summary));
  const kind = isExport ? "export" : inheritedFrom === undefined ? "member" : "inherited";
  return { kind, title: name, parent: parent?.name ?? "", url, text };
}

/** One row for each heading, so that a result opens at its section. @param {DocumentReflection} page @param {string} url @returns {Row[]} */
function sectionRows(page, url) {
  const kind = /^docs\/(?!internals\/)/.test(String(page.frontmatter["path"])) ? "manual" : "internals";
  const slugger = new Slugger({ lowercase: true });
  // A comment in a code block can look like a heading.
  const markdown = Comment.combineDisplayParts(page.content).replace(codeBlock, (code) => code.replace(/^#/gm, ""));
  const [, ...sections] = markdown.split(/^#+ /m);
  return sections.map((section, index) => {
    const title = section.replace(/\n.*|`/gs, "");
    const text = plainText(section.replace(/.*/, ""));
    if (index === 0) return { kind, title, parent: "", url, text };
    return { kind, title, parent: page.name, url: `${url}#${slugger.slug(title)}`, text };
  });
}

const codeBlock = /^```(\w*)\n(.*?)^```/gms;

/** Moves the samples to the end, so that an excerpt prefers the prose. @param {string} markdown */
function plainText(markdown) {
  const samples = [...markdown.matchAll(codeBlock)].filter(([, language]) => language !== "mermaid");
  const prose = markdown
    .replace(codeBlock, "")
    .replace(/\[((?:[^[\]]|\[\])*)\]\([^)]*\)|\{@link ([^}]*)\}/g, "$1$2")
    .replace(/^\|[-:| ]*$|^\| |^ *- |`|\*\*|\b_|_\b/gm, "")
    .replace(/( +\|)+/g, " ·");
  return [prose, ...samples.map(([, , code]) => code)].join(" ").replace(/\s+/g, " ").trim();
}
