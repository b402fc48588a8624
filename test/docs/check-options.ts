/** Checks that `foreign-options.ts` knows every option of every package. `npm run check` runs this script. */
import assert from "node:assert/strict";
import { mayIgnore, safetyOptions } from "../../packages/core/src/arguments/foreign-options.ts";
import { createProgram, descendants, isOwn, ts } from "./api-program.ts";

/** These tables describe an object inside an option, such as `retry: { retries }`, which no other call receives. */
const nestedTables = [
  "config/src/options.ts historyNames",
  "config/src/tree/spring-contexts.ts settingNames",
  "core/src/recipe/keep-alive/health-check.ts healthCheckOptions",
  "core/src/retry/backoff.ts backoffNames",
  "core/src/retry/retry-policy.ts retryOptions",
  "core/src/wire/wire-driver.ts driverOptions",
  "core/src/znode/acl.ts digestAclOptionNames",
  "kerberos/src/options.ts optionNames",
  "registry/src/balancing/ejection.ts policyNames",
  "registry/src/balancing/filter.ts criteriaNames",
  "testing/src/embedded/keeper/options.ts keeperOptions",
  "testing/src/ensemble/options.ts tlsNames",
  "testing/src/proxy/reply-drop.ts matchNames",
];

const program = createProgram();
const checker = program.getTypeChecker();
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
assert.ok(
  options.some(({ name }) => name === "closeOnExit"),
  "the search for options must find closeOnExit",
);
// No option changes the result of whoAmI(), so it ignores every listed option that is not a safety option.
const unknown = options.filter(({ name }) => !mayIgnore("whoAmI", name) && !safetyOptions.has(name));
for (const { table, name } of unknown)
  console.error(`list ${name} (${table}) in packages/core/src/arguments/foreign-options.ts`);
if (unknown.length > 0) process.exitCode = 1;
