// @ts-check
/**
 * Makes TypeDoc's parser render diagrams and anchors as GitHub does, and rewrites each link.
 *
 * @param {import("markdown-it").default} parser
 * @param {(target: string, name: string | undefined) => string} rewriteLink gets the link's text too, if it is code
 */
export function extendMarkdown(parser, rewriteLink) {
  parser.core.ruler.push("manual", ({ tokens }) => {
    for (const [index, block] of tokens.entries()) {
      if (block.type === "fence" && block.info === "mermaid") {
        block.type = "html_block";
        block.content = `<div class="mermaid">${parser.utils.escapeHtml(block.content)}</div>`;
      }
      const isHeading = tokens[index - 1]?.type === "heading_open";
      const inline = block.children ?? [];
      for (const [position, token] of inline.entries()) {
        // TypeDoc leaves code out of a heading's anchor, and out of the table of contents.
        if (isHeading && token.type === "code_inline") token.type = "text";
        const attribute = token.type === "image" ? "src" : "href";
        const [target, next] = [token.attrGet(attribute), inline[position + 1]];
        const name = next?.type === "code_inline" ? next.content : undefined;
        if (target !== null) token.attrSet(attribute, rewriteLink(target, name));
      }
    }
  });
}
