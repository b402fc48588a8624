import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { zookeeperForFile } from "../support/zookeeper.ts";
import { quorate } from "./support/quorate.ts";

let connect: string;
let directory: string;

zookeeperForFile(async (zookeeper) => {
  directory = await zookeeper.temporaryDirectory();
  connect = zookeeper.server.connectString;
});

const schema = `{ "~standard": { validate: (value) => value.on ? { value } : { issues: [{ message: "required", path: ["on"] }] } } }`;

async function file(name: string, text: string): Promise<string> {
  await writeFile(join(directory, name), text);
  return join(directory, name);
}

test.each([
  ["plain.cjs", `module.exports = ${schema}`],
  ["compiled.cjs", `exports.__esModule = true; exports.default = ${schema}`],
  ["a b#1%.mjs", `export default ${schema}`],
])("config set --schema loads %s", async (name, code) => {
  const result = await quorate(["config", "set", "/app", "{}", "--dry-run", "--schema", await file(name, code)]);
  expect(result).toMatchObject({ status: 2, stderr: expect.stringContaining("is invalid: on: required") });
});

test("config set --schema says how to load a TypeScript file that Node.js does not run", async () => {
  const path = await file("enum.ts", `enum Mode { on }\nexport default ${schema}`);
  const args = ["config", "set", "/app", '{"on":true}', "--dry-run", "--schema", path];
  expect(await quorate(args)).toMatchObject({ status: 2, stderr: expect.stringContaining("--import=tsx") });
  expect(await quorate(args, { env: { NODE_OPTIONS: "--import=tsx" } })).toMatchObject({ status: 0 });
});

test.each(["the command", "quorate shell"])(
  "%s prints its whole result and exits although the schema logs and leaves a timer running",
  async (kind) => {
    const path = await file("busy.mjs", `console.log("loaded"); setInterval(() => {}, 1000); export default ${schema}`);
    const args = ["config", "set", "/busy", '{"on":true}', "--schema", path, "--json"];
    const input = `${args.map((word) => `'${word}'`).join(" ")}\n`;
    const result = await (kind === "the command" ? quorate(args, { connect }) : quorate(["shell"], { connect, input }));
    expect(result).toMatchObject({ status: 0, stderr: expect.stringContaining("loaded") });
    expect(JSON.parse(result.stdout)).toMatchObject({ path: "/busy" });
  },
);

test.each(["process.exit(0)", "void Promise.reject(new Error('no')); await new Promise(() => {})"])(
  "config set --schema exits with 2 if the module ends the process with %s",
  async (code) => {
    const args = ["config", "set", "/app", "{}", "--dry-run", "--schema", await file("ends.mjs", code)];
    expect(await quorate(args)).toMatchObject({ status: 2, stderr: expect.stringContaining("ended the process") });
  },
);
