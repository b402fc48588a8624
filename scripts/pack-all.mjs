// @ts-check
/**
 * Packs every package as npm would publish it, for use in other projects.
 *
 *   node scripts/pack-all.mjs [directory]    usually a project's vendor/; default: packed/
 */
import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import spawn from "cross-spawn";

const directory = resolve(process.argv[2] ?? "packed");
mkdirSync(directory, { recursive: true });
const pack = ["pack", "--silent", "--workspace", "packages", "--pack-destination", directory];
const { status, error, stdout } = spawn.sync("npm", pack, { stdio: ["ignore", "pipe", "inherit"], encoding: "utf8" });
if (error) throw error;
process.stdout.write(stdout);
// Neither npm nor the shells of Windows expand `*` in an argument.
const tarballs =
  process.platform === "win32"
    ? (stdout.match(/^\S+\.tgz$/gm) ?? []).map((name) => `"${join(directory, name)}"`).join(" ")
    : `"${directory}"/quorate-*.tgz`;
if (status === 0) console.log(`In your project: npm install ${tarballs}`);
if (status === 0 && process.argv[2] === undefined) {
  console.log("That works only on this machine. For a shared project: npm run pack:all -- <project>/vendor");
}
process.exitCode = status ?? 1;
