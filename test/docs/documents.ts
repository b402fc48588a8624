import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";

export interface Document {
  readonly path: string;
  readonly text: string;
}

export interface CodeBlock {
  readonly path: string;
  /** The document and the heading it stands under, with a number from the second one on: `docs/recipes/locks.md#fencing 2`. */
  readonly name: string;
  /** Of the first line of code, counted from 1. */
  readonly line: number;
  readonly code: string;
}

/** Every Markdown file of the repository that is not ignored; the changesets are no documents. */
export function documents(): Document[] {
  const args = ["ls-files", "--cached", "--others", "--exclude-standard", "*.md", ":!.changeset"];
  const paths = execFileSync("git", args, { encoding: "utf8" }).split("\n").filter(Boolean);
  return paths.map((path) => ({ path, text: readFileSync(path, "utf8") }));
}

/** The ```ts blocks, each a whole module; or those of another language. */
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

export interface Link {
  /** The file it leads to, relative to the document's; empty for the document itself. */
  readonly file: string;
  /** The heading in it, without `#`; empty for the file as a whole. */
  readonly anchor: string;
}

/** Files of this repository as the packages' pages on npm link to them. */
const ownPages = "https://github.com/quorate/quorate/blob/main/";

/** Links to files of the repository and to headings in them, those by way of GitHub too. */
export function links({ path, text }: Document): Link[] {
  return targets(text)
    .map((target) => (target.startsWith(ownPages) ? fromRoot(path, target.slice(ownPages.length)) : target))
    .filter((target) => !isExternal(target))
    .map((target) => {
      const [file = "", anchor = ""] = target.split("#");
      return { file, anchor };
    });
}

/** Links to the rest of the world. */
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

/** The anchors of a document's headings, as GitHub makes them. */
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
