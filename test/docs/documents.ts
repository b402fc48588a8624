import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";

export interface Document {
  readonly path: string;
  readonly text: string;
}

export interface CodeBlock {
  readonly path: string;
  /**
   * The document and the enclosing heading. Further blocks under one heading are numbered:
   * `docs/recipes/fencing.md#fencing 2`.
   */
  readonly name: string;
  /** The 1-based line number of the first line of code. */
  readonly line: number;
  readonly code: string;
}

/** Every Markdown file of the repository, except ignored files and changesets. */
export function documents(): Document[] {
  const args = ["ls-files", "--cached", "--others", "--exclude-standard", "*.md", ":!.changeset"];
  const paths = execFileSync("git", args, { encoding: "utf8" }).split("\n").filter(Boolean);
  return paths.map((path) => ({ path, text: readFileSync(path, "utf8") }));
}

/** The code blocks of one language. Each `ts` block is a complete module. */
export function codeBlocks({ path, text }: Document, language = "ts"): CodeBlock[] {
  const counts = new Map<string, number>();
  return [...text.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\`$`, "gms"))].map((match) => {
    const before = text.slice(0, match.index);
    const place = `${path}#${anchors(before).at(-1) ?? ""}`;
    const count = (counts.get(place) ?? 0) + 1;
    counts.set(place, count);
    return {
      path,
      name: count === 1 ? place : `${place} ${count}`,
      line: before.split("\n").length + 1,
      code: match[1] ?? "",
    };
  });
}

/** The block with this name, as in `CodeBlock.name`. */
export function codeBlock(name: string, language = "ts"): CodeBlock {
  const [path = ""] = name.split("#");
  const block = codeBlocks({ path, text: readFileSync(path, "utf8") }, language).find((each) => each.name === name);
  if (block === undefined) throw new Error(`there is no ${language} block named ${name}`);
  return block;
}

/** The `@example` blocks of all packages. */
export function docstringExamples(): CodeBlock[] {
  const paths = execFileSync("git", ["ls-files", "packages/*/src/*.ts"], { encoding: "utf8" }).trim().split("\n");
  return paths.flatMap(examplesOf);
}

/** The `@example` blocks of one source file. */
function examplesOf(path: string): CodeBlock[] {
  const source = readFileSync(path, "utf8");
  return [...source.matchAll(/@example\n +\* ```ts\n([^]*?) +\* ```/g)].map(({ 1: comment = "", index }) => ({
    path,
    name: path,
    line: source.slice(0, index).split("\n").length + 2,
    code: comment.replace(/^ +\* ?/gm, ""),
  }));
}

export interface Link {
  /** The target file, relative to the document. Empty for a link within the document. */
  readonly file: string;
  /** The target heading, without `#`. Empty for a link to the whole file. */
  readonly anchor: string;
}

/** The URL prefix with which the packages' READMEs link to this repository. */
const ownPages = "https://github.com/quorate/quorate/blob/main/";

/** The links to files and headings of the repository, including those that go through GitHub. */
export function links({ path, text }: Document): Link[] {
  return targets(text)
    .map((target) => (target.startsWith(ownPages) ? fromRoot(path, target.slice(ownPages.length)) : target))
    .filter((target) => !isExternal(target))
    .map((target) => {
      const [file = "", anchor = ""] = target.split("#");
      return { file, anchor };
    });
}

/** The links to other sites. */
export function externalLinks({ text }: Document): string[] {
  return targets(text).filter((target) => isExternal(target) && !target.startsWith(ownPages));
}

function targets(text: string): string[] {
  const prose = withoutCode(text);
  return [...prose.matchAll(/\]\(([^)\s]+)\)|<(https?:[^>\s]+)>/g)].map(([, inline, bare]) => inline ?? bare ?? "");
}

function isExternal(target: string): boolean {
  return /^[a-z]+:/.test(target);
}

function fromRoot(path: string, file: string): string {
  return "../".repeat(path.split("/").length - 1) + file;
}

/** The anchors that GitHub generates for a document's headings. */
export function anchors(text: string): string[] {
  return [...withoutCode(text).matchAll(/^#+ (.+)$/gm)].map(([, heading = ""]) =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-"),
  );
}

function withoutCode(text: string): string {
  return text.replace(/^```.*?^```$/gms, "");
}
