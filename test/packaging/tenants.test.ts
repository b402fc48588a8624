import { cp, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { expect, inject, onTestFinished, test } from "vitest";
import { commandsOf, paste } from "./paste.ts";

const section = "docs/recipes/tenants.md#copy-the-example";

test("a copy of examples/tenants compiles, runs and passes its tests after the steps of its page", async () => {
  const project = await mkdtemp(join(tmpdir(), "quorate-tenants-"));
  onTestFinished(() => rm(project, { recursive: true, force: true }));

  // The global setup has run the first line.
  const [pack, ...inClone] = commandsOf(section);
  expect(pack).toBe(commandsOf("README.md#install")[0]);
  for (const { file } of inject("tarballs")) await cp(file, join(project, "vendor", basename(file)));
  const copying = inClone.map((line) => line.replace("../my-service", `"${project}"`));
  await paste(".", {}, copying);
  // The clone's build must not hide that the copy compiles nothing.
  await rm(join(project, "dist"), { recursive: true });

  // The project `unit` runs the example's other test files.
  const inProject = commandsOf(`${section} 2`).map((line) => line.replace(/^npm test$/, "npm test -- worker"));
  const output = await paste(project, { QUORATE_CONNECT: undefined, NO_COLOR: "1" }, inProject);
  expect(output).toContain("both tenants are removed, and no data is left");
  expect(output).toMatch(/Test Files +1 passed/);
});
