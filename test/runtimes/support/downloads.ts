import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, rename, rm, writeFile } from "node:fs/promises";
import { homedir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { TestProject } from "vitest/node";

declare module "vitest" {
  interface ProvidedContext {
    /** The directory with a subdirectory for each of `packages`, or the reason why they could not be installed. */
    downloads: { readonly directory: string } | { readonly problem: string };
  }
}

const { platform, arch } = process;
const libc = platform === "linux" ? "-glibc" : "";

/**
 * The npm packages that contain the binaries. The usual wrapper packages download them from other hosts during
 * installation.
 */
const packages = {
  "node-20": `npm:node-${platform}-${arch}@20.20.2`,
  "node-22": `npm:node-${platform}-${arch}@22.24.0`,
  "node-24": `npm:node-${platform}-${arch}@24.24.0`,
  "node-26": `npm:node-${platform}-${arch}@26.15.1`,
  bun: `npm:@oven/bun-${platform}-${arch === "arm64" ? "aarch64" : arch}@1.5.0`,
  deno: `npm:@deno/${platform}-${arch}${libc}@2.9.6`,
  "undici-6": "npm:undici@6.29.2",
  "undici-7": "npm:undici@7.30.5",
  "undici-8": "npm:undici@8.14.1",
};
export type Download = keyof typeof packages;

const manifest = JSON.stringify({ private: true, dependencies: packages });
const cache = join(process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache"), "quorate");
/** The name includes a hash of the versions, so that a changed version is downloaded again. */
const installed = join(cache, `runtimes-${createHash("sha256").update(manifest).digest("hex").slice(0, 8)}`);

/**
 * Vitest's global setup. It finishes before any test starts, so the downloads do not count towards a test's timeout.
 */
export default async function setup(project: TestProject): Promise<void> {
  try {
    if (!existsSync(installed)) await download();
    project.provide("downloads", { directory: join(installed, "node_modules") });
  } catch (error) {
    // Throwing would also abort the tests of every other project.
    project.provide("downloads", { problem: `The runtimes could not be installed: ${String(error)}` });
  }
}

async function download(): Promise<void> {
  await mkdir(cache, { recursive: true });
  const work = await mkdtemp(join(cache, "new-"));
  try {
    await writeFile(join(work, "package.json"), manifest);
    // With its defaults, npm takes minutes to detect that there is no network.
    const retries = ["--fetch-retry-mintimeout=1000", "--fetch-retry-maxtimeout=5000"];
    const options = ["--ignore-scripts", "--no-engine-strict", "--no-audit", "--no-fund", ...retries];
    await promisify(execFile)("npm", ["install", ...options], { cwd: work, timeout: 600_000 });
    // A concurrent run may have installed them meanwhile.
    if (!existsSync(installed)) await rename(work, installed);
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}
