/** The packages' public API, as the compiler sees it. */
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
// TypeScript 7 has no stable API, so this is the compiler that builds the site.
import ts from "../../docs/node_modules/typescript/lib/typescript.js";

export { ts };

const configFile = resolve("docs/theme/tsconfig.api.json");
const config = ts.parseJsonConfigFileContent(
  JSON.parse(readFileSync(configFile, "utf8")),
  ts.sys,
  resolve("docs/theme"),
);

/**
 * @param files the entry points. Default: every source file of the libraries
 * @param options overrides the site's options
 */
export function createProgram(files: readonly string[] = config.fileNames, options?: ts.CompilerOptions): ts.Program {
  return ts.createProgram(files, { ...config.options, ...options });
}

export const isOwn = ({ fileName }: ts.SourceFile): boolean => /\/packages\/\w+\/src\//.test(fileName);

export function descendants(node: ts.Node, isSkipped: (node: ts.Node) => boolean = () => false): ts.Node[] {
  const found: ts.Node[] = [];
  const visit = (inner: ts.Node): void => {
    if (isSkipped(inner)) return;
    found.push(inner);
    inner.forEachChild(visit);
  };
  visit(node);
  return found;
}
