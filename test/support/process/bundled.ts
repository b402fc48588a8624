import { mkdir, rename, writeFile } from "node:fs/promises";
import { join, relative } from "node:path";
import { pid } from "node:process";
import { fileURLToPath } from "node:url";
import { build } from "rolldown";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const directory = join(root, "node_modules/.cache/quorate-tests");
const made = new Map<string, Promise<string>>();

/**
 * Bundles a test program and its sources into one JavaScript file. That file starts in a tenth of the CPU time of a
 * process that compiles the sources.
 */
export function bundled(program: URL): Promise<string> {
  const file = made.get(program.href) ?? bundle(fileURLToPath(program));
  made.set(program.href, file);
  return file;
}

async function bundle(program: string): Promise<string> {
  const { output } = await build({
    input: program,
    platform: "node",
    resolve: { conditionNames: ["@quorate/source", "node", "import"] },
    transform: { target: "node20.19" },
    output: { codeSplitting: false },
    write: false,
  });
  const file = join(directory, relative(root, program).replaceAll(/[/\\]/g, "-").replace(/\.ts$/, ".mjs"));
  await mkdir(directory, { recursive: true });
  // Another test may start the program concurrently, and must find a complete file.
  await writeFile(`${file}.${pid}`, output[0].code);
  await rename(`${file}.${pid}`, file);
  return file;
}
