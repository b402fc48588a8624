import { appendFile, cp, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { expect, inject, onTestFinished, test } from "vitest";
import { codeBlock } from "../docs/documents.ts";
import { refusingPort } from "../support/refusing-port.ts";
import { runIn } from "./consumer.ts";

const commandsOf = (name: string): string[] => codeBlock(name, "sh").code.replace(/ +#.*/g, "").trim().split("\n");

const [pack = "", install = ""] = commandsOf("README.md#install");

test("Getting started has the README's commands", () => {
  expect(commandsOf("docs/getting-started.md#install")).toEqual([pack, install]);
});

test("npm ci installs the vendored tarballs in a second checkout, and the new code after an upgrade", async () => {
  const root = await mkdtemp(join(tmpdir(), "quorate-vendor-"));
  onTestFinished(() => rm(root, { recursive: true, force: true }));
  const project = join(root, "my-service");
  const checkout = join(root, "colleague/checkout");
  // Each checkout has its own cache, which starts empty.
  const sh = (cwd: string, line: string): Promise<string> =>
    runIn(cwd, { npm_config_cache: `${cwd}-cache`, npm_config_update_notifier: "false" }, "sh", "-c", line);
  const exportsIn = (cwd: string): Promise<string> =>
    sh(cwd, `node -e 'import("@quorate/lock").then(Object.keys).then(console.log)'`);
  const pull = (): Promise<void> =>
    cp(project, checkout, { recursive: true, filter: (path) => basename(path) !== "node_modules" });

  // The global setup has run pack:all. Three packages are enough to cover a dependency and a peer dependency.
  expect(pack).toBe("npm run pack:all -- ../my-service/vendor");
  for (const { file } of inject("tarballs").filter(({ name }) => /\/(protocol|core|lock)$/.test(name))) {
    await cp(file, join(project, "vendor", basename(file)));
  }
  // No package of Quorate may come from a registry, even after it is published.
  // npm still prefetches their metadata, and would retry that for 70 s.
  await using noRegistry = await refusingPort();
  await writeFile(join(project, ".npmrc"), `@quorate:registry=http://${noRegistry.connectString}\nfetch-retries=0\n`);
  await writeFile(join(project, "package.json"), JSON.stringify({ private: true, type: "module" }));
  await sh(project, install);
  await pull();

  // The new code has the same version and file name. The original tarball now exists only in the second checkout.
  await sh(root, "tar -xzf my-service/vendor/quorate-lock-*.tgz");
  await appendFile(join(root, "package/dist/index.js"), "\nexport const addedByUpgrade = true;\n");
  await sh(root, "tar -czf my-service/vendor/quorate-lock-*.tgz package");

  await sh(checkout, "npm ci");
  const before = await exportsIn(checkout);
  expect(before).toContain("Mutex");
  expect(before).not.toContain("addedByUpgrade");
  expect(await sh(checkout, `node -p "require('@quorate/core/package.json').gitHead"`)).toMatch(/^[\da-f]{40}\n$/);

  await sh(project, install);
  expect(await exportsIn(project)).toContain("addedByUpgrade");

  await pull();
  await rm(project, { recursive: true });
  await sh(checkout, "npm ci"); // its cache still has the old code
  expect(await exportsIn(checkout)).toContain("addedByUpgrade");
});
