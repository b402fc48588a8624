import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestProject } from "vitest/node";
import { commandsOf, paste } from "./paste.ts";

/** A package of this repository as npm would publish it. */
export interface Tarball {
  readonly name: string;
  readonly file: string;
}

declare module "vitest" {
  interface ProvidedContext {
    tarballs: readonly Tarball[];
    /** What `pack:all` printed for a directory named `vendor`. */
    packOutput: string;
  }
}

/** Vitest's global setup: packs every package, once for all files, as the README says. */
export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  const root = await mkdtemp(join(tmpdir(), "quorate-tarballs-"));
  const directory = join(root, "vendor");
  const [pack = ""] = commandsOf("README.md#install");
  project.provide("packOutput", await paste(".", {}, [pack.replace(/ -- \S+/, ` -- "${directory}"`)]));
  const files = (await readdir(directory)).filter((name) => name.endsWith(".tgz"));
  const nameOf = (file: string): string => file.replace(/-\d.*$/, "").replace(/^quorate-/, "@quorate/");
  project.provide(
    "tarballs",
    files.map((file) => ({ name: nameOf(file), file: join(directory, file) })),
  );
  return () => rm(root, { recursive: true, force: true });
}
