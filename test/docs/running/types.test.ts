import { expect, test } from "vitest";
import { builtConfig, type TsConfig, typeErrors } from "../compile.ts";
import { type CodeBlock, codeBlock, codeBlocks, documents } from "../documents.ts";

test("every ts block of the documents type-checks", () => {
  const blocks = documents().flatMap((document) => codeBlocks(document));
  expect(blocks.map(({ path }) => path)).toContain("README.md");
  // Only test/packaging/typeorm.test.ts installs TypeORM, so that test type-checks this block.
  const withTypeOrm = "docs/operating/nestjs.md#database-transactions";
  const checked = blocks.filter(({ name }) => name !== withTypeOrm);
  expect(typeErrors(checked, builtConfig)).toEqual([]);
});

/** The settings that the manual gives its readers. They resolve Quorate to its built declarations. */
const manualConfig = JSON.parse(codeBlock("docs/reference/runtimes.md#typescript", "json").code) as TsConfig;

const blockOf = (code: string): CodeBlock => ({ path: "inline", name: "inline", line: 1, code });

test("the manual's tsconfig compiles the samples of the main recipes, and fetch() with a dispatcher", () => {
  const pages = documents().filter(({ path }) => /^docs\/recipes\/(locks|leader|config|registry|liveness)/.test(path));
  const withDispatcher = blockOf(`
    import { createDispatcher } from "@quorate/registry/undici";
    declare const dispatcher: ReturnType<typeof createDispatcher>;
    await fetch("http://orders.service/", { dispatcher });`);
  expect(typeErrors([...pages.flatMap((page) => codeBlocks(page)), withDispatcher], manualConfig)).toEqual([]);
});

test("the compiler names a misspelled option of each overloaded function", () => {
  const calls = [
    'ConfigWatcher.open(client, "/c"',
    'ConfigTree.open(client, "/c"',
    'registry.discover("orders"',
  ].flatMap((start) => [
    `${start}, { timeout: 5 })`,
    `${start}, { schema, timeout: 5 })`,
    `${start}, { timeout: 5, schema, snapshotFile: "f" })`,
    `${start}, { shema: schema })`,
  ]);
  calls.push('ConfigWatcher.open(client, "/c", { schema, codec: "yaml", default: { size: 1 }, timeout: 5 })');
  const block = blockOf(`
    import { ConfigTree, ConfigWatcher } from "@quorate/config";
    import { type Client, ServiceRegistry } from "@quorate/registry";
    import * as z from "zod";
    declare const client: Client;
    const registry = new ServiceRegistry(client);
    const schema = z.object({ size: z.number() });
    ${calls.join(";\n")}`);
  const messages = typeErrors([block], manualConfig)
    .join("\n")
    .split(/^(?=inline:)/m);
  const named = messages.map((message) => /but '(\w+)' does not exist/.exec(message)?.[1] ?? message);
  expect(named).toEqual(calls.map((call) => /timeout|shema/.exec(call)?.[0]));
});

test("ConfigWatcher.open() does not give the schema's type to a value that may not be validated", () => {
  const block = blockOf(`
    import { type Client, ConfigWatcher } from "@quorate/config";
    import * as z from "zod";
    declare const client: Client;
    const schema = z.object({ size: z.number() });
    const maybe = await ConfigWatcher.open(client, "/c", { schema: process.env["VALIDATE"] ? schema : undefined });
    const always = await ConfigWatcher.open(client, "/c", { schema, codec: JSON.parse('"yaml"') });
    console.log(maybe.value.size, always.value.size);`);
  expect(typeErrors([block], manualConfig)).toEqual([expect.stringContaining("'maybe.value' is of type 'unknown'")]);
});
