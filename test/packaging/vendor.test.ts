import { existsSync } from "node:fs";
import { appendFile, cp, mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { expect, inject, onTestFinished, test } from "vitest";
import { yarnSteps } from "../../scripts/release/install-steps.mjs";
import { refusingPort } from "../support/network/refusing-port.ts";
import { runIn } from "./consumer.ts";
import { commandsOf, hasZsh, paste } from "./paste.ts";

const [pack = "", ...installs] = commandsOf("README.md#install");

test.skipIf(!hasZsh)("paste() passes a comment as arguments, and stops at the first failure", async () => {
  expect(await paste(".", {}, ["echo a # b", "echo c"])).toBe("a # b\nc\n");
  await expect(paste(".", {}, ["false", "true"])).rejects.toThrow("zsh");
});

test("Getting started has the README's commands", () => {
  expect(commandsOf("docs/getting-started.md#install")).toEqual([pack, ...installs]);
});

test("pack:all makes the test kit and the command development dependencies for npm and Yarn", () => {
  const output = inject("packOutput");
  expect(output).toMatch(/^npm install --save-dev ".*quorate-\d[^"]*" ".*quorate-testing-\d[^"]*"$/m);
  const yarn = JSON.parse(/^\{$.*?^\}$/ms.exec(yarnSteps("vendor"))?.[0] ?? "") as Record<string, object>;
  expect(Object.keys(yarn["devDependencies"] ?? {})).toEqual(["quorate", "@quorate/testing"]);
  expect(yarn["dependencies"]).not.toHaveProperty("quorate");
});

test("npm ci installs the vendored tarballs in a second checkout, without test tools in production, also after an upgrade", async () => {
  const root = await mkdtemp(join(tmpdir(), "quorate-vendor-"));
  onTestFinished(() => rm(root, { recursive: true, force: true }));
  const project = join(root, "my-service");
  const checkout = join(root, "colleague/checkout");
  // Each checkout has its own cache, which starts empty.
  const environmentOf = (cwd: string): NodeJS.ProcessEnv => ({
    npm_config_cache: `${cwd}-cache`,
    npm_config_update_notifier: "false",
  });
  const sh = (cwd: string, line: string): Promise<string> => runIn(cwd, environmentOf(cwd), "bash", "-ec", line);
  const exportsIn = (cwd: string): Promise<string> =>
    sh(cwd, `node -e 'import("@quorate/lock").then(Object.keys).then(console.log)'`);
  const toolsIn = (cwd: string): string[] =>
    ["quorate", "@quorate/testing", "vitest"].filter((name) => existsSync(join(cwd, "node_modules", name)));
  const pull = (): Promise<void> =>
    cp(project, checkout, { recursive: true, filter: (path) => basename(path) !== "node_modules" });

  // The global setup has run pack:all. Four packages cover a dependency, a peer dependency and the test kit.
  expect(pack).toBe("npm run pack:all -- ../my-service/vendor");
  for (const { file } of inject("tarballs").filter(({ name }) => /\/(protocol|core|lock|testing)$/.test(name))) {
    await cp(file, join(project, "vendor", basename(file)));
  }
  // No package of Quorate may come from a registry, even after it is published.
  // npm still prefetches their metadata, and would retry that for 70 s.
  await using noRegistry = await refusingPort();
  await writeFile(join(project, ".npmrc"), `@quorate:registry=http://${noRegistry.connectString}\nfetch-retries=0\n`);
  // Empty packages save the dependencies of vitest, which is the kit's optional peer, and those of the command.
  for (const [name, dependencies] of Object.entries({ vitest: {}, quorate: { "@quorate/testing": "*" } })) {
    await mkdir(join(root, name));
    await writeFile(join(root, name, "package.json"), JSON.stringify({ name, version: "0.1.0", dependencies }));
    await sh(root, `tar -czf my-service/vendor/${name}-0.1.0.tgz ${name}`);
  }
  const devDependencies = { vitest: "file:vendor/vitest-0.1.0.tgz" };
  await writeFile(join(project, "package.json"), JSON.stringify({ private: true, type: "module", devDependencies }));
  await paste(project, environmentOf(project), installs);
  expect(toolsIn(project)).toHaveLength(3);
  await pull();

  // The new code has the same version and file name. The original tarball now exists only in the second checkout.
  await sh(root, "tar -xzf my-service/vendor/quorate-lock-*.tgz");
  await appendFile(join(root, "package/dist/index.js"), "\nexport const addedByUpgrade = true;\n");
  await sh(root, "tar -czf my-service/vendor/quorate-lock-*.tgz package");

  await sh(checkout, "npm ci --omit=dev");
  expect(toolsIn(checkout)).toEqual([]);
  const before = await exportsIn(checkout);
  expect(before).toContain("Mutex");
  expect(before).not.toContain("addedByUpgrade");
  expect(await sh(checkout, `node -p "require('@quorate/core/package.json').gitHead"`)).toMatch(/^[\da-f]{40}\n$/);

  await sh(project, installs.join("\n"));
  expect(await exportsIn(project)).toContain("addedByUpgrade");

  await pull();
  await rm(project, { recursive: true });
  await sh(checkout, "npm ci --omit=dev"); // its cache still has the old code
  expect(await exportsIn(checkout)).toContain("addedByUpgrade");
  expect(toolsIn(checkout)).toEqual([]);

  await sh(checkout, commandsOf("docs/reference/runtimes.md#the-command-in-production").join(" && "));
  expect(toolsIn(checkout)).toEqual(["quorate", "@quorate/testing"]);
});
