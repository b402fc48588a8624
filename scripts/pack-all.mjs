// @ts-check
/**
 * Packs every package as npm would publish it, for use in other projects.
 *
 *   node scripts/pack-all.mjs [directory]    default: packed/
 */
import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import spawn from "cross-spawn";

const directory = resolve(process.argv[2] ?? "packed");
mkdirSync(directory, { recursive: true });
const pack = ["pack", "--silent", "--workspace", "packages", "--pack-destination", directory];
const { status, error } = spawn.sync("npm", pack, { stdio: "inherit" });
if (error) throw error;
if (status === 0) console.log(`In your project: npm install ${join(directory, "*.tgz")}`);
process.exitCode = status ?? 1;
