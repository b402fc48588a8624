// @ts-check
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { install, isDebian } from "./packages.mjs";
import { EnvironmentError, log, requiresAll, run } from "./shell.mjs";

/**
 * Whether tests may be skipped after this error in installing their prerequisite. On Debian the packages are available,
 * so CI must not pass without them.
 * @param {unknown} error
 * @returns {error is EnvironmentError}
 */
export function allowsSkipping(error) {
  return error instanceof EnvironmentError && !requiresAll && !(process.env["CI"] && isDebian());
}

/**
 * Unpacks packages from any Debian suite without installing them: apt runs with its own lists and state.
 * @param {Readonly<Record<string, readonly string[]>>} packages package names by suite
 * @param {string} directory an empty directory, which gets a subdirectory for each suite
 */
export async function unpackPackages(packages, directory) {
  const suites = Object.keys(packages);
  const mirror = await findMirror();
  for (const name of ["lists/partial", "cache/partial"]) mkdirSync(join(directory, name), { recursive: true });
  const sources = join(directory, "sources.list");
  writeFileSync(sources, suites.map((suite) => `deb ${mirror} ${suite} main\n`).join(""));
  const settings = {
    "Dir::Etc::SourceList": sources,
    "Dir::Etc::SourceParts": "/dev/null",
    "Dir::State::Lists": join(directory, "lists"),
    "Dir::Cache": join(directory, "cache"),
    // With an empty status file, apt does not accept an installed newer version in place of the requested one.
    "Dir::State::status": "/dev/null",
    "APT::Sandbox::User": "root",
    "Acquire::Languages": "none",
    "Acquire::Retries": "3",
  };
  const options = ["-qq", ...Object.entries(settings).flatMap(([name, value]) => ["-o", `${name}=${value}`])];
  log(`downloading packages of Debian's suites ${suites.join(", ")}`);
  await must("apt-get", [...options, "update"], directory);
  for (const [suite, names] of Object.entries(packages)) {
    const files = join(directory, suite);
    mkdirSync(files);
    await must("apt-get", [...options, "download", ...names.map((name) => `${name}/${suite}`)], files);
    for (const archive of readdirSync(files)) await must("dpkg-deb", ["-x", archive, "."], files);
  }
}

const debianKeyring = "/usr/share/keyrings/debian-archive-keyring.gpg";

/** The Debian mirror that this machine uses, or Debian's own on a derived distribution, as sources.list names it. */
async function findMirror() {
  if (!isDebian()) {
    if (!requiresAll) throw new EnvironmentError("the packages are only available on Debian");
    await install([[debianKeyring, "debian-archive-keyring"]], "The keys of Debian's archive are missing");
    return `[signed-by=${debianKeyring}] http://deb.debian.org/debian`;
  }
  const { stdout } = await run("apt-get", ["indextargets", "--format", "$(REPO_URI) $(COMPONENT) $(RELEASE)"]);
  // Skips the update and security repositories, whose release names contain a dash.
  const mirror = /^(\S+) main [a-z]+$/m.exec(stdout)?.[1];
  if (mirror === undefined) throw new EnvironmentError("apt has no Debian mirror configured");
  return mirror;
}

/**
 * @param {string} program
 * @param {readonly string[]} args
 * @param {string} cwd
 */
async function must(program, args, cwd) {
  const { ok, stderr } = await run(program, args, { cwd });
  if (!ok) throw new EnvironmentError(`${program} failed:\n${stderr.trim()}`);
}
