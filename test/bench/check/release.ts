import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, rename, rm } from "node:fs/promises";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { env } from "node:process";
import { promisify } from "node:util";

const run = promisify(execFile);
const builds = join(env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache"), "quorate/builds");

/**
 * Returns the directory of an earlier build. A tag or commit is built once, which takes a minute or two, and is cached
 * in `~/.cache/quorate`.
 *
 * @param base a directory with built or installed packages, or a git revision
 */
export async function buildOf(base: string): Promise<string> {
  if (existsSync(join(base, "node_modules"))) return resolve(base);
  const { stdout } = await run("git", ["rev-parse", "--verify", `${base}^{commit}`]);
  const commit = stdout.trim();
  const directory = join(builds, commit);
  if (existsSync(directory)) return directory;
  console.error(`building ${base} in ${directory}`);
  await mkdir(builds, { recursive: true });
  // The directory gets its final name only when the build is complete.
  const checkout = await mkdtemp(join(builds, "unfinished-"));
  try {
    await run("git", ["archive", "--output", join(checkout, "source.tar"), commit]);
    await run("tar", ["-xf", "source.tar"], { cwd: checkout });
    const packagesAlone = ["--workspace", "packages", "--include-workspace-root", "--legacy-peer-deps"];
    await run("npm", ["ci", ...packagesAlone, "--ignore-scripts"], { cwd: checkout });
    // The build includes the examples, whose dependencies are not installed, so it skips type checking.
    await run("npm", ["run", "build", "--", "--noCheck"], { cwd: checkout });
    await rename(checkout, directory);
  } finally {
    await rm(checkout, { recursive: true, force: true });
  }
  return directory;
}
