// @ts-check
import { mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { allowsSkipping, unpackPackages } from "./other-suites.mjs";
import { isInstalled } from "./packages.mjs";
import { log } from "./shell.mjs";

const suite = "bookworm";
const cache = join(process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache"), "quorate");
const unpacked = join(cache, `promtool-${suite}`);

/** The command of Prometheus' `promtool`, if this machine has it. */
export function findPromtool() {
  return ["promtool", unpacked].find(isInstalled);
}

/** Unpacks `promtool` from Debian's package. Installing that package would start a Prometheus server. */
export async function preparePromtool() {
  if (findPromtool() !== undefined) return;
  mkdirSync(cache, { recursive: true });
  const work = mkdtempSync(join(cache, "new-"));
  try {
    await unpackPackages({ [suite]: ["prometheus"] }, work);
    renameSync(join(work, suite, "usr/bin/promtool"), unpacked);
  } catch (error) {
    if (!allowsSkipping(error)) throw error;
    log(`Skipping the tests of the alerting rules: ${error.message}. To run them, put promtool in PATH`);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}
