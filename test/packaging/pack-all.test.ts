import { cp, mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { runIn } from "./consumer.ts";

let root: string;
let commit: string;

const sh = (directory: string, line: string): Promise<string> => runIn(join(root, directory), {}, "sh", "-c", line);
const commitAll = "git init -q && git add . && git -c user.name=a -c user.email=a@example.com commit -qm";

/** A repository with the script and one empty package, inside an unrelated repository. */
beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), "quorate-pack-all-"));
  await symlink(resolve("node_modules"), join(root, "node_modules"));
  await sh(".", `${commitAll} unrelated`);
  await mkdir(join(root, "clone/packages/core"), { recursive: true });
  await writeFile(join(root, "clone/packages/core/package.json"), '{ "name": "@quorate/core", "version": "0.1.0" }');
  for (const file of [".gitattributes", "scripts/pack-all.mjs", "scripts/release"]) {
    await cp(file, join(root, "clone", file), { recursive: true });
  }
  commit = (await sh("clone", `${commitAll} release && git rev-parse HEAD`)).trim();
});

afterAll(() => rm(root, { recursive: true, force: true }));

async function packedManifest(directory: string): Promise<unknown> {
  const vendor = `../${directory}-vendor`;
  await sh(directory, `node scripts/pack-all.mjs ${vendor}`);
  return JSON.parse(await sh(directory, `tar -xzOf ${vendor}/quorate-core-0.1.0.tgz package/package.json`));
}

test("pack:all records the commit as gitHead, and leaves the clone unchanged", async () => {
  expect(await packedManifest("clone")).toEqual({ name: "@quorate/core", version: "0.1.0", gitHead: commit });
  expect(await sh("clone", "git status --porcelain --ignored")).toBe("");
});

test("pack:all records the commit of a source archive", async () => {
  await sh("clone", "git archive --prefix=archive/ HEAD | tar -xf - -C ..");
  expect(await packedManifest("archive")).toMatchObject({ gitHead: commit });
});

test("pack:all records no commit for a copy without .git inside another repository", async () => {
  await sh(".", "cp -R clone copy && rm -rf copy/.git");
  expect(await packedManifest("copy")).toEqual({ name: "@quorate/core", version: "0.1.0" });
});

test.for([
  ["npm", "package.json"],
  ["npm", "package-lock.json"],
  ["pnpm", "pnpm-lock.yaml"],
  ["Yarn", "yarn.lock"],
])("pack:all prints only the steps for %s if the project has only %s", async ([manager, file]) => {
  await sh(".", `mkdir with-${file} && touch with-${file}/${file}`);
  const output = await sh("clone", `node scripts/pack-all.mjs ../with-${file}/vendor`);
  expect(output.match(/(?<=^With )\w+/gm)).toEqual([manager]);
  expect(output).not.toContain(" #");
});

test("pack:all names the tarballs of other versions, and deletes no file", async () => {
  const pack = "node scripts/pack-all.mjs ../used-vendor 2>&1";
  await sh(".", "mkdir used-vendor && cd used-vendor && touch quorate-core-0.1.0.tgz quorate-core-utils-1.0.0.tgz");
  expect(await sh("clone", pack)).not.toContain("delete");

  await sh("used-vendor", "touch quorate-core-0.0.9.tgz");
  expect(await sh("clone", pack)).toMatch(/delete these tarballs .*used-vendor:\n {2}quorate-core-0\.0\.9\.tgz\n$/);
  expect(await sh("used-vendor", "ls")).toContain("quorate-core-0.0.9.tgz");
});
