import { readFile, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { RunningProcess } from "../../support/process/running-process.ts";
import type { Scene } from "./scenes.ts";
import type { Stage } from "./stage.ts";

let copies = 0;

/** Starts a copy of a compiled block in a process of its own, with the addresses of the stage. `edit` changes the copy. */
export async function startBlock(
  compiledFile: string,
  { by, env, extension = ".js" }: Scene,
  stage: Stage,
  edit = (code: string): string => code,
): Promise<RunningProcess> {
  const file = compiledFile.replace(/\.js$/, `-${copies++}${extension}`);
  await writeFile(file, stage.adapted(edit(await readFile(compiledFile, "utf8"))));
  const [program = process.execPath, ...args] = by ?? [];
  return new RunningProcess(program, [...args, ...(extension === ".js" ? [] : [dirname(file)]), file], {
    cwd: stage.directory,
    env: { QUORATE_CONNECT: stage.server.connectString, ...env?.(stage) },
  });
}
