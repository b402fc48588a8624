import { readdir, readFile } from "node:fs/promises";
import { expect, test } from "vitest";

const root = new URL("../", import.meta.url);

/** `@quorate/config` needs these for the formats of `quorate config`, but declares them as optional. */
const parsers = ["yaml", "smol-toml"];

test("package.json declares exactly the packages that the command imports", async () => {
  const files = (await readdir(new URL("src", root), { recursive: true })).filter((name) => name.endsWith(".ts"));
  const sources = await Promise.all(files.map((name) => readFile(new URL(`src/${name}`, root), "utf8")));
  const imported = sources.flatMap((source) =>
    [...source.matchAll(/(?:from|import\() ?"((?:@[\w.-]+\/)?[\w.-]+)(?:\/[^"]*)?"/g)].map(([, name]) => name),
  );
  const manifest = await readFile(new URL("package.json", root), "utf8");
  // The build inlines the development dependencies.
  const { dependencies, devDependencies, peerDependencies } = JSON.parse(manifest) as Record<string, object>;
  const packages = new Set(imported.filter((name) => name !== undefined && !name.startsWith(".")));
  expect(new Set([...packages, ...parsers])).toEqual(
    new Set(Object.keys({ ...dependencies, ...devDependencies, ...peerDependencies })),
  );
});
