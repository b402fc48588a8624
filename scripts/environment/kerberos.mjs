// @ts-check
import { cpSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { allowsSkipping } from "./other-suites.mjs";
import { install, isInstalled } from "./packages.mjs";
import { EnvironmentError, log, run } from "./shell.mjs";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** @type {readonly import("./packages.mjs").Need[]} */
const programs = [
  ["krb5kdc", "krb5-kdc"],
  ["kadmin.local", "krb5-admin-server"],
  ["kinit", "krb5-user"],
  ["java", "default-jre-headless"],
  ["/usr/share/java/zookeeper.jar", "libzookeeper-java"],
];

/** Whether this machine can run the Kerberos tests. */
export function hasKerberos() {
  return programs.every(([program]) => isInstalled(program)) && hasBinding();
}

/** Installs MIT Kerberos and the npm package `kerberos`. The tests start their own KDC. */
export async function prepareKerberos() {
  try {
    await install(programs, "MIT Kerberos or ZooKeeper is missing");
    if (!hasBinding()) await compileBinding();
  } catch (error) {
    if (!allowsSkipping(error)) throw error;
    log(`Skipping the Kerberos tests: ${error.message}`);
  }
}

function hasBinding() {
  try {
    createRequire(import.meta.url)("kerberos");
    return true;
  } catch {
    return false;
  }
}

/** `npm ci` omits the optional package if it can neither download nor compile the addon. */
async function compileBinding() {
  await install([["krb5-config", "libkrb5-dev"]], "The headers for the npm package kerberos are missing");
  const { version } = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8")).packages[
    "node_modules/kerberos"
  ];
  const work = mkdtempSync(join(tmpdir(), "quorate-kerberos-"));
  const binding = join(work, "node_modules/kerberos");
  const env = { ...process.env, npm_config_build_from_source: "true" };
  try {
    log(`compiling kerberos@${version}`);
    for (const args of [
      ["install", "--prefix", work, "--ignore-scripts", `kerberos@${version}`],
      ["run", "--prefix", binding, "install"],
    ]) {
      const { ok, stderr } = await run("npm", args, { env });
      if (!ok) throw new EnvironmentError(`npm ${args.join(" ")} failed:\n${stderr.trim()}`);
    }
    cpSync(binding, join(root, "node_modules/kerberos"), { recursive: true });
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}
