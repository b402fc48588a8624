import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { expect, test } from "vitest";
// TypeScript 7 has no stable API, so this is the compiler that builds the site.
import ts from "../../../docs/node_modules/typescript/lib/typescript.js";
import { mayIgnore, safetyOptions } from "../../../packages/core/src/arguments/foreign-options.ts";

const configFile = resolve("docs/theme/tsconfig.api.json");
const config = ts.parseJsonConfigFileContent(
  JSON.parse(readFileSync(configFile, "utf8")),
  ts.sys,
  resolve("docs/theme"),
);
const program = ts.createProgram(config.fileNames, config.options);
const checker = program.getTypeChecker();

const isOwn = ({ fileName }: ts.SourceFile): boolean => /\/packages\/\w+\/src\//.test(fileName);

function descendants(node: ts.Node, isSkipped: (node: ts.Node) => boolean = () => false): ts.Node[] {
  const found: ts.Node[] = [];
  const visit = (inner: ts.Node): void => {
    if (isSkipped(inner)) return;
    found.push(inner);
    inner.forEachChild(visit);
  };
  visit(node);
  return found;
}

/** These tables describe an object inside an option, such as `retry: { retries }`, which no other call receives. */
const nestedTables = [
  "config/src/options.ts historyNames",
  "config/src/tree/spring-contexts.ts settingNames",
  "core/src/recipe/keep-alive/health-check.ts healthCheckOptions",
  "core/src/retry/backoff.ts backoffNames",
  "core/src/retry/retry-policy.ts retryOptions",
  "core/src/wire/wire-driver.ts driverOptions",
  "core/src/znode/acl.ts digestAclNames",
  "kerberos/src/options.ts optionNames",
  "registry/src/balancing/ejection.ts policyNames",
  "registry/src/balancing/filter.ts criteriaNames",
  "testing/src/embedded/keeper/options.ts keeperOptions",
  "testing/src/ensemble/options.ts tlsNames",
  "testing/src/proxy/reply-drop.ts matchNames",
];

test("foreign-options.ts knows every option of every package", () => {
  const options = program
    .getSourceFiles()
    .filter(isOwn)
    .flatMap((file) => descendants(file).filter(ts.isCallExpression))
    .filter(({ expression }) => /^define(Call)?Options$/.test(expression.getText()))
    .flatMap(({ parent, arguments: [names] }) => {
      const variable = ts.isVariableDeclaration(parent) ? parent.name.getText() : "";
      const table = `${parent.getSourceFile().fileName.replace(/.*\/packages\//, "")} ${variable}`;
      if (names === undefined || nestedTables.includes(table)) return [];
      return checker.getPropertiesOfType(checker.getTypeAtLocation(names)).map(({ name }) => ({ table, name }));
    });
  expect(options.map(({ name }) => name)).toContain("closeOnExit");
  expect(options.filter(({ name }) => !mayIgnore("exists", name) && !safetyOptions.has(name))).toEqual([]);
});

function resolved(symbol: ts.Symbol): ts.Symbol {
  return symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
}

function exportsOf(file: string): ts.Symbol[] {
  const module = checker.getSymbolAtLocation(program.getSourceFile(resolve(file)) ?? expect.unreachable(file));
  return checker.getExportsOfModule(module ?? expect.unreachable(file));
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
  if (/^(holds|owners|holdNested|holdBehind)$/.test(name?.getText() ?? "") && isInModeLock(node)) return true;
  if (name !== undefined && ts.isPrivateIdentifier(name)) return true;
  return ts.getJSDocTags(node).some(({ tagName }) => tagName.text === "internal" || tagName.text === "deprecated");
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

test.each(["lock", "leader", "config", "registry", "liveness", "shards", "schedule", "sync"])(
  "@quorate/%s exports the types that its signatures use",
  (name) => {
    const current = exportsOf(`packages/${name}/src/index.ts`);
    const exported = current.map(resolved);
    const ofCore = exportsOf("packages/core/src/index.ts").map(resolved);
    // The members of `Client` and `Lease` lead to all of the client's types, which a user imports from there.
    const own = current.filter(({ declarations = [] }) => !declarations.some(isHidden)).map(resolved);
    const used = own.filter((symbol) => !ofCore.includes(symbol)).flatMap(typesUsedBy);
    expect(used.map((symbol) => symbol.name)).toContain("Client");
    const missing = used.filter((symbol) => !exported.includes(symbol) && !abbreviations.includes(symbol.name));
    expect([...new Set(missing.map((symbol) => symbol.name))]).toEqual([]);
  },
);
