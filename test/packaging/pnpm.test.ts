import { copyFile, mkdir } from "node:fs/promises";
import { basename, delimiter, join } from "node:path";
import { EmbeddedServer } from "@quorate/testing";
import { expect, inject, test } from "vitest";
import { pnpmSteps } from "../../scripts/release/install-steps.mjs";
import { codeBlock } from "../docs/documents.ts";
import { refusingPort } from "../support/network/refusing-port.ts";
import { Consumer, runIn } from "./consumer.ts";

test("pnpm installs the tarballs as pack:all says, and the packages and the command work", async () => {
  await using parent = await Consumer.install({ pnpm: "10.34.10" });
  const vendor = join(parent.directory, "project/vendor");
  const steps = pnpmSteps(vendor);
  await mkdir(vendor, { recursive: true });
  for (const { file } of inject("tarballs")) await copyFile(file, join(vendor, basename(file)));

  // No package of Quorate may come from a registry, even after it is published.
  await using noRegistry = await refusingPort();
  await parent.write("project/.npmrc", `@quorate:registry=http://${noRegistry.connectString}\n`);
  await parent.write("project/package.json", JSON.stringify({ private: true }));
  await parent.write("project/pnpm-workspace.yaml", /^overrides:\n(?: .*\n)+/m.exec(steps)?.[0] ?? "");
  await parent.write("project/lock.mjs", codeBlock("README.md#a-lock").code);
  await using server = await EmbeddedServer.start();
  const environment = {
    PATH: [join(parent.directory, "node_modules/.bin"), process.env["PATH"]].join(delimiter),
    QUORATE_CONNECT: server.connectString,
    npm_config_store_dir: join(parent.directory, "store"),
    npm_config_cache_dir: join(parent.directory, "cache"),
    npm_config_update_notifier: "false",
  };
  const sh = (line: string): Promise<string> => runIn(join(parent.directory, "project"), environment, "sh", "-c", line);

  await sh(/^pnpm add .*/m.exec(steps)?.[0] ?? "false");
  await sh(/^pnpm add --save-dev .*/m.exec(steps)?.[0] ?? "false");
  expect(await sh(`node -p "Object.keys(require('./package.json').devDependencies).join()"`)).toBe(
    "@quorate/testing,quorate\n",
  );
  expect(await sh("node lock.mjs")).toMatch(/^holding the lock, fencing token \d+\n$/);
  expect(await sh("node_modules/.bin/quorate ls /")).toContain("zookeeper");
});
