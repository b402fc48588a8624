import { expect, test } from "vitest";
import { builtConfig, typeErrors } from "../compile.ts";
import { type CodeBlock, docstringExamples } from "../documents.ts";

/**
 * An example may use a connected `client`, and the exports of its own package and of the core, without declaring them.
 */
async function withDeclarations(example: CodeBlock): Promise<CodeBlock> {
  const { path, code } = example;
  const isFree = (name: string): boolean =>
    new RegExp(`(?<![.\\w])${name}\\b`).test(code) && !new RegExp(`(const|using|import .*) ${name}\\b`).test(code);
  const specifiers = new Map<string, string>();
  for (const specifier of [`@quorate/${path.split("/")[1]}`, "@quorate/core/recipe", "@quorate/core"]) {
    for (const name of Object.keys(await import(specifier))) if (isFree(name)) specifiers.set(name, specifier);
  }
  const imports = [...specifiers].map(([name, specifier]) => `import { ${name} } from "${specifier}";`);
  const client = isFree("client") ? 'declare const client: import("@quorate/core").Client;' : "";
  return { ...example, code: `${code}${imports.join("")}${client}export {};` };
}

test("every @example of the packages type-checks", async () => {
  const examples = await Promise.all(docstringExamples().map(withDeclarations));
  expect(examples.length).toBeGreaterThan(20);
  expect(typeErrors(examples, builtConfig)).toEqual([]);
});
