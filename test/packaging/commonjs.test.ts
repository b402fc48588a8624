import { readFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, expect, inject, test } from "vitest";
import { codeBlock } from "../docs/documents.ts";
import { folderOf } from "../runtimes/support/runtimes.ts";
import { Consumer } from "./consumer.ts";

const devDependencies = {
  "@nestjs/common": "11.2.14",
  "@nestjs/core": "11.2.14",
  "@opentelemetry/api": "1.9.1",
  "@types/node": "20.19.9",
  esbuild: "0.28.2",
  tsx: "4.23.15",
  typescript: "5.9.3",
  undici: "7.30.2",
  vitest: "4.1.12",
};

/** A project as `npm init -y` creates it, with every library. */
let consumer: Consumer;
/** Every subpath of every library. */
const specifiers: string[] = [];

beforeAll(async () => {
  const tarballs = inject("tarballs").filter(({ name }) => name !== "quorate");
  consumer = await Consumer.unpack(tarballs, devDependencies, {}, "commonjs");
  for (const { name } of tarballs) {
    const manifest = await readFile(join(consumer.directory, "node_modules", name, "package.json"), "utf8");
    const subpaths = Object.keys(JSON.parse(manifest).exports).filter((subpath) => subpath !== "./package.json");
    specifiers.push(...subpaths.map((subpath) => name + subpath.slice(1)));
  }
});

afterAll(() => consumer?.[Symbol.asyncDispose]());

/** vitest is an ES module, and loads only in its own runner. */
const withoutVitest = (): string[] => specifiers.filter((specifier) => specifier !== "@quorate/testing/vitest");

/** The project's compiler, and this repository's, which is many times faster but has no `node10`. */
const compilers = { 5: "node_modules/.bin/tsc", 7: resolve("node_modules/.bin/tsc") };

async function compile(
  typescript: keyof typeof compilers,
  compilerOptions: object,
  files: Readonly<Record<string, string>>,
): Promise<void> {
  for (const [file, text] of Object.entries(files)) await consumer.write(file, text);
  const common = { target: "es2021", strict: true, types: ["node"], noEmit: true, skipDefaultLibCheck: true };
  const tsconfig = { compilerOptions: { ...common, ...compilerOptions }, files: Object.keys(files) };
  await consumer.write("tsconfig.types.json", JSON.stringify(tsconfig));
  await consumer.run(compilers[typescript], "-p", "tsconfig.types.json");
}

const reExports = (names: readonly string[]): string =>
  names.map((specifier, index) => `export * as m${index} from "${specifier}";`).join("\n");

test.for([
  { typescript: 5, module: "commonjs", moduleResolution: "node10" },
  { typescript: 7, module: "node16", moduleResolution: "node16" },
  { typescript: 7, module: "nodenext", moduleResolution: "nodenext" },
  { typescript: 7, module: "esnext", moduleResolution: "bundler" },
] as const)("every subpath compiles with moduleResolution $moduleResolution", async ({ typescript, ...options }) => {
  const all = reExports(withoutVitest());
  await compile(typescript, { ...options, skipLibCheck: false }, { "all.ts": all, "all.mts": all });
  // vitest's own declarations do not compile under every resolution.
  const fixture = `import { test } from "@quorate/testing/vitest";
    test("has a typed fixture", ({ zookeeper }) => void zookeeper.connectString.length);`;
  await compile(typescript, { ...options, skipLibCheck: true }, { "fixture.ts": fixture });
});

test("a Client from a CommonJS module has the type that an ES module expects", async () => {
  await compile(
    5,
    { module: "node16", skipLibCheck: true },
    {
      "client.cts": 'import { connect } from "@quorate/core"; export const client = connect("");',
      "lock.mts": `import { Mutex } from "@quorate/lock"; import { client } from "./client.cjs";
        void client.then((connected) => new Mutex(connected, "/lock"));`,
    },
  );
});

/** A program that prints the subpaths whose exports differ between `require()` and `import()`. */
const compareCopies = (names: readonly string[]): string => `
  const copies = [${names.map((name) => `["${name}", require("${name}"), import("${name}")]`).join()}];
  Promise.all(copies.map(async ([name, required, importing]) =>
    Object.entries(await importing).every(([key, value]) => required[key] === value) ? [] : [name],
  )).then((names) => console.log(JSON.stringify(names.flat())));`;

test.for(["node-20", "node-22", "node-24"] as const)("require() and import() load one copy on %s", async (runtime) => {
  await consumer.write("copies.cjs", compareCopies(withoutVitest()));
  expect(await consumer.run(join(folderOf(runtime), "bin/node"), "copies.cjs")).toBe("[]\n");
});

test("require() and import() load one copy in a bundle", async () => {
  await consumer.write("copies.cjs", compareCopies(["@quorate/core", "@quorate/core/recipe", "@quorate/lock"]));
  await consumer.run("node_modules/.bin/esbuild", "copies.cjs", "--bundle", "--platform=node", "--outfile=bundle.cjs");
  expect(await consumer.run(process.execPath, "bundle.cjs")).toBe("[]\n");
});

test("the CommonJS files of every subpath load without require(esm)", async () => {
  await consumer.write(
    "require.cjs",
    withoutVitest()
      .map((specifier) => `require("${specifier}");`)
      .join("\n"),
  );
  const node = join(folderOf("node-22"), "bin/node");
  expect(await consumer.run(node, "--no-experimental-require-module", "require.cjs")).toBe("");
});

test.for([
  { file: "lock.ts", command: "npx tsx lock.ts" },
  { file: "lock.mjs", command: "node lock.mjs" },
  { file: "lock.ts", command: "npx tsc lock.ts --module commonjs --target es2021 --skipLibCheck && node lock.js" },
])("the README's lock sample runs as typed with $command", async ({ file, command }) => {
  await consumer.write(file, codeBlock("README.md#a-lock").code);
  await using server = await EmbeddedServer.start();
  const output = await consumer.runWith({ QUORATE_CONNECT: server.connectString }, "sh", "-c", command);
  expect(output).toContain("holding the lock");
  expect(server.leaks()).toMatchObject({ sessions: [], ephemerals: [] });
});
