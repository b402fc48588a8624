import { resolve } from "node:path";
import { expect, test } from "vitest";
import { createProgram, descendants, isOwn, ts } from "../api-program.ts";

const recipes = ["lock", "leader", "config", "registry", "liveness", "shards", "schedule", "sync"];
const indexOf = (name: string): string => resolve(`packages/${name}/src/index.ts`);
// Only Quorate's own types matter, so the compiler does not load those of JavaScript and Node.js.
const program = createProgram(["core", ...recipes].map(indexOf), { noLib: true, types: [] });
const checker = program.getTypeChecker();

function resolved(symbol: ts.Symbol): ts.Symbol {
  return symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
}

function exportsOf(name: string): ts.Symbol[] {
  const module = checker.getSymbolAtLocation(program.getSourceFile(indexOf(name)) ?? expect.unreachable(name));
  return checker.getExportsOfModule(module ?? expect.unreachable(name));
}

/** Only the recipes construct these classes. */
const internalConstructors =
  /Error$|^(Lock|ModeLock|ReadLock|WriteLock|Service|ServiceNames|Registration|FailedItems)$/;

/** These only abbreviate a part of an exported type. */
const abbreviations = [
  "MaybePromise",
  "BuiltInCodecName",
  "ParsedCodecName",
  "CodecValue",
  "Origin",
  "NodeOrigin",
  "TreeOrigin",
  "Parsed",
  "EitherForm",
  "QueueConstructor",
  "SharedValueConstructor",
];

const isInModeLock = ({ parent }: ts.Node): boolean =>
  ts.isClassDeclaration(parent) && parent.name?.text === "ModeLock";

/** Whether a user of the package cannot see this node, or should not use it. */
function isHidden(node: ts.Node): boolean {
  const flags = ts.getCombinedModifierFlags(node as ts.Declaration);
  const { name } = node as ts.NamedDeclaration;
  if (ts.isBlock(node) || flags & ts.ModifierFlags.NonPublicAccessibilityModifier) return true;
  if (ts.isConstructorDeclaration(node) && internalConstructors.test(node.parent.name?.text ?? "")) return true;
  // The two sides of a read-write lock need these members of each other.
  if (/^(holds|owners|holdNested)$/.test(name?.getText() ?? "") && isInModeLock(node)) return true;
  if (name !== undefined && ts.isPrivateIdentifier(name)) return true;
  return ts.getJSDocTags(node).some(({ tagName }) => tagName.text === "internal");
}

/** The named types of Quorate that appear in a declaration, including the members that it inherits. */
function typesUsedBy(symbol: ts.Symbol): ts.Symbol[] {
  return (symbol.declarations ?? [])
    .flatMap((declaration) => descendants(declaration, isHidden))
    .flatMap((node) => {
      const isBase = ts.isExpressionWithTypeArguments(node);
      const name = isBase ? node.expression : ts.isTypeReferenceNode(node) ? node.typeName : undefined;
      const found = name && checker.getSymbolAtLocation(name);
      const used = found && resolved(found);
      if (used === undefined || used.flags & ts.SymbolFlags.TypeParameter) return [];
      if (used.declarations?.some((declaration) => isOwn(declaration.getSourceFile())) !== true) return [];
      if (!isBase) return [used];
      return used.name === "QuorateError" ? [] : typesUsedBy(used);
    });
}

test.each(recipes)("@quorate/%s exports the types that its signatures use", (name) => {
  const current = exportsOf(name);
  const exported = current.map(resolved);
  const ofCore = exportsOf("core").map(resolved);
  // The members of `Client` and `Lease` lead to all of the client's types, which a user imports from there.
  const own = current.filter(({ declarations = [] }) => !declarations.some(isHidden)).map(resolved);
  const used = own.filter((symbol) => !ofCore.includes(symbol)).flatMap(typesUsedBy);
  expect(used.map((symbol) => symbol.name)).toContain("Client");
  const missing = used.filter((symbol) => !exported.includes(symbol) && !abbreviations.includes(symbol.name));
  expect([...new Set(missing.map((symbol) => symbol.name))]).toEqual([]);
});
