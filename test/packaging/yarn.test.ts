import { cp, readFile } from "node:fs/promises";
import { basename, delimiter, join } from "node:path";
import { expect, inject, test } from "vitest";
import { yarnSteps } from "../../scripts/release/install-steps.mjs";
import { Consumer, runIn } from "./consumer.ts";

test("Yarn 1 installs a tarball as pack:all says, and the new code after the manual's upgrade steps", async () => {
  // This package has no dependencies, so Yarn needs no registry.
  const name = "@quorate/protocol";
  await using parent = await Consumer.install({ yarn: "1.22.22" });
  const project = join(parent.directory, "project");
  const file = inject("tarballs").find((tarball) => tarball.name === name)?.file ?? "";
  await cp(file, join(project, "vendor", basename(file)));
  const printed: unknown = JSON.parse(/^\{$.*?^\}$/ms.exec(yarnSteps("vendor"))?.[0] ?? "");
  await parent.write("project/package.json", JSON.stringify(printed, ["dependencies", "resolutions", name]));
  const environment = {
    PATH: [join(parent.directory, "node_modules/.bin"), process.env["PATH"]].join(delimiter),
    YARN_CACHE_FOLDER: join(parent.directory, "cache"),
    YARN_DISABLE_SELF_UPDATE_CHECK: "true",
  };
  const sh = (line: string): Promise<string> => runIn(project, environment, "sh", "-c", line);
  const installed = (): Promise<string> => readFile(join(project, "node_modules", name, "dist/index.js"), "utf8");

  await sh("yarn install");
  expect(await installed()).not.toContain("addedByUpgrade");

  await sh("tar -xzf vendor/*.tgz && echo '// addedByUpgrade' >> package/dist/index.js");
  await sh("tar -czf vendor/*.tgz package");
  await sh("yarn cache clean && yarn upgrade --pattern quorate");
  expect(await installed()).toContain("addedByUpgrade");
});
