// @ts-check
/** TypeDoc indexes a page as a whole. This makes each section a search result, so that a result opens at its heading. */
import { DocumentReflection, ReflectionKind, Slugger } from "typedoc";

/** @param {import("typedoc").IndexEvent} event */
export function indexSections(event) {
  for (const [index, result] of [...event.searchResults.entries()]) {
    const fields = event.searchFields[index] ?? {};
    // The index drops an "@" at the start of a word, but a query keeps it.
    if (result.kindOf(ReflectionKind.Module)) fields["name"] = `module${result.name}`;
    if (!result.isDocument()) continue;
    const [introduction, ...sections] = splitAtHeadings(result.content.map(({ text }) => text).join(""));
    fields["document"] = introduction?.text ?? "";
    // The pages for users rank above those for contributors.
    const boost = /^docs\/(?!internals\/)/.test(String(result.frontmatter["path"])) ? 1.5 : 0.3;
    result.relevanceBoost = boost;
    for (const { title, anchor, text } of sections) {
      const section = new DocumentReflection(title, result, [{ kind: "text", text }], { anchor });
      section.relevanceBoost = boost;
      event.searchResults.push(section);
    }
  }
}

/** @param {string} markdown */
function splitAtHeadings(markdown) {
  const slugger = new Slugger({ lowercase: true });
  // A comment in a code block can look like a heading.
  const parts = markdown.replace(/^```.*?^```/gms, (code) => code.replace(/^#/gm, "")).split(/^#+ /m);
  return parts.slice(1).map((text) => {
    const title = text.replace(/\n.*|`/gs, "");
    return { title, anchor: slugger.slug(title), text };
  });
}
