import { rm } from "node:fs/promises";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { Checkout, currentVersion } from "./release/checkout.ts";

let checkout: Checkout;

/** Every test starts from a published 0.1.0, whatever the repository's version is. */
beforeEach(async () => {
  checkout = await Checkout.create({ npm_config_offline: "true" });
  const own = /("@quorate\/[\w-]+": "|^ {2}"version": ")\^?\d[^"]*/gm;
  const manifests = await checkout.run("git", "ls-files", "--others", "packages/*/package.json");
  for (const file of manifests.trim().split("\n")) {
    await checkout.edit(file, (text) => text.replace(own, (_, prefix) => `${prefix}0.1.0`));
  }
  await checkout.edit("packages/otel/src/version.ts", (text) => text.replace(currentVersion, "0.1.0"));
  await checkout.edit("CHANGELOG.md", () => "# Changelog\n\n## 0.1.0\n\nThe first version.\n");
  if (currentVersion !== "0.1.0") await checkout.run("npm", "install", "--package-lock-only", "--ignore-scripts");
});

afterEach(() => checkout[Symbol.asyncDispose]());

const check = (): Promise<string> => checkout.run("node", "scripts/checks/release-plan.mjs");

async function expectNextVersion(version: string): Promise<void> {
  await checkout.run("node", "scripts/set-version.mjs");
  const manifests = await checkout.manifests();
  expect(new Set(manifests.map((manifest) => manifest.version))).toEqual(new Set([version]));
  const lock = { peerDependencies: { "@quorate/core": version } };
  expect(manifests.find(({ name }) => name === "@quorate/lock")).toMatchObject(lock);
  expect(manifests.find(({ name }) => name === "quorate")).toMatchObject({
    dependencies: { "@quorate/core": version },
  });
  const { packages } = JSON.parse(await checkout.read("package-lock.json"));
  expect(packages["packages/lock"]).toMatchObject({ version, ...lock });
  // The examples and the root still link to the workspace.
  const installed = Object.keys(packages).filter((path) => path.endsWith("node_modules/@quorate/core"));
  expect(installed.map((path) => packages[path])).toEqual([{ resolved: "packages/core", link: true }]);
  expect(await checkout.read("packages/otel/src/version.ts")).toContain(`"${version}"`);
  expect(await check()).toBe(`${version}, no changesets\n`);
}

test.for([
  ["patch", "@quorate/lock", "0.1.1"],
  ["minor", "@quorate/core", "0.2.0"],
  ["major", "quorate", "1.0.0"],
] as const)("set-version turns a %s changeset for %s into %s of all packages", async ([type, name, version]) => {
  await checkout.addChangeset(name, type, "Costs $& less.");
  await expectNextVersion(version);
  expect(await checkout.read("CHANGELOG.md")).toBe(
    `# Changelog\n\n## ${version}\n\n- \`${name}\`: Costs $& less.\n\n## 0.1.0\n\nThe first version.\n`,
  );
});

test("set-version goes through 0.2.0-rc.0 and 0.2.0-rc.1 to 0.2.0 in prerelease mode", async () => {
  await checkout.run("npx", "--no", "changeset", "pre", "enter", "rc");
  await checkout.addChangeset("@quorate/core", "minor", "A feature.");
  await expectNextVersion("0.2.0-rc.0");
  await checkout.addChangeset("@quorate/lock", "patch", "A fix.");
  await expectNextVersion("0.2.0-rc.1");
  await checkout.run("npx", "--no", "changeset", "pre", "exit");
  await expectNextVersion("0.2.0");
  const [feature, fix] = ["- `@quorate/core`: A feature.\n", "- `@quorate/lock`: A fix.\n"];
  expect(await checkout.read("CHANGELOG.md")).toContain(
    `## 0.2.0\n\n${feature}${fix}\n## 0.2.0-rc.1\n\n${fix}\n## 0.2.0-rc.0\n\n${feature}\n## 0.1.0`,
  );
});

test("set-version fails without changesets", async () => {
  await expect(checkout.run("node", "scripts/set-version.mjs")).rejects.toThrow("there is nothing to release");
});

test("check:release fails if peer dependencies would raise the major version", async () => {
  await checkout.edit(".changeset/config.json", (text) => text.replace(/.*WorkspaceProtocolOnly.*/, ""));
  await checkout.addChangeset("@quorate/core", "minor", "A feature.");
  await expect(check()).rejects.toThrow("without a major changeset, got 1.0.0");
});

test("check:release rejects a changeset while the current version is unreleased", async () => {
  await checkout.edit("CHANGELOG.md", (text) => text.replace("0.1.0", "0.1.0 (unreleased)"));
  await checkout.addChangeset("@quorate/core", "patch", "A fix.");
  await expect(check()).rejects.toThrow("0.1.0 is not published yet");
});

test("check:release reports a wrong version, range and publishConfig, and a missing LICENSE", async () => {
  await checkout.edit("packages/lock/package.json", (text) =>
    text
      .replace('"version": "0.1.0"', '"version": "0.0.0"')
      .replace(/("peerDependencies": \{\s*"@quorate\/core": )"0.1.0"/, '$1"0.x"')
      .replace('"access": "public"', '"access": "public", "provenance": true'),
  );
  await rm(join(checkout.directory, "packages/lock/LICENSE"));
  const failure = check();
  await expect(failure).rejects.toThrow("packages/lock/package.json: version must be 0.1.0, got 0.0.0");
  await expect(failure).rejects.toThrow("@quorate/core in peerDependencies must be 0.1.0, got 0.x");
  await expect(failure).rejects.toThrow("publishConfig must be");
  await expect(failure).rejects.toThrow("packages/lock/LICENSE is missing");
});
