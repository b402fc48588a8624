// @ts-check
/**
 * Runs the static checks concurrently, and prints the output of each when it ends. `npm run check` calls this script.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";

/** @type {{ scripts: Record<string, string> }} */
const { scripts } = JSON.parse(readFileSync("package.json", "utf8"));

/** The checks in one row run sequentially, because the package check needs the declarations that `tsc` writes. */
const lines = [
  ["check:types", "check:packages"],
  ["check:unused", "check:options", "check:release"],
  ["check:lint", "check:format"],
];

/** @param {string} name */
async function check(name) {
  const child = spawn(String(scripts[name]), { shell: true, stdio: ["ignore", "pipe", "pipe"] });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (chunk) => {
      output += chunk;
    });
  }
  const [status] = await once(child, "close");
  console.log(`\n> ${name}: ${status === 0 ? "passed" : `failed, status ${status}`}\n${output.trimEnd()}`);
  if (status !== 0) process.exitCode = 1;
}

await Promise.all(
  lines.map(async (names) => {
    for (const name of names) await check(name);
  }),
);
