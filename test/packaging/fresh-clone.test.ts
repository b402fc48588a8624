import { appendFile, cp, mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";

import { Consumer, runIn } from "./consumer.ts";
import { commandsOf, paste } from "./paste.ts";

/** A fresh clone of the working tree. */
let clone: string;

const author = ["-c", "user.name=tests", "-c", "user.email=tests@localhost"];

beforeAll(async () => {
  clone = await mkdtemp(join(tmpdir(), "quorate-clone-"));
  const isMade = (name: string): boolean => /^(\.git|node_modules|dist|packed|test-results.*)$/.test(name);
  await cp(".", clone, { recursive: true, filter: (path) => !isMade(basename(path)) });
  await runIn(clone, {}, "git", "init", "--quiet");
  await runIn(clone, {}, "git", "add", "--all");
  await runIn(clone, {}, "git", ...author, "commit", "--quiet", "--message", "clone");
});

afterAll(() => rm(clone, { recursive: true, force: true }));

test("the README's demo command works as pasted in a fresh clone, with only the minimal install", async () => {
  const [demo = ""] = commandsOf("README.md#quorate");
  expect(await paste(clone, { QUORATE_CONNECT: undefined }, [demo])).toContain("which processes are alive");
  const installed = await readFile(join(clone, "node_modules/.package-lock.json"), "utf8");
  expect(installed).toContain('"node_modules/vitest"');
  for (const heavy of ["zookeeper", "testcontainers", "oxlint"]) expect(installed).not.toContain(`/${heavy}"`);
});

/**
 * To build a git dependency, npm installs all of its workspaces, which takes minutes. `npm run test:all` has just
 * installed those, so this repository is limited to the minimal install of scripts/set-up.mjs.
 */
async function createMinimalRepository(): Promise<string> {
  const repository = await mkdtemp(join(tmpdir(), "quorate-repository-"));
  onTestFinished(() => rm(repository, { recursive: true, force: true }));
  await runIn(repository, {}, "git", "clone", "--quiet", clone, ".");
  await runIn(repository, {}, "npm", "pkg", "set", "--json", 'workspaces=["packages/*"]');
  await appendFile(join(repository, ".npmrc"), "legacy-peer-deps=true\n");
  await runIn(repository, {}, "git", ...author, "commit", "--quiet", "--all", "--message", "minimal");
  return repository;
}

test("npm installs the packages and the command from a git URL, with only the packages as workspaces", async () => {
  const repository = await createMinimalRepository();
  await using consumer = await Consumer.install({});
  await consumer.run("npm", "install", "--engine-strict", "--allow-git=root", `git+file://${repository}`);
  await consumer.write("example.ts", await readFile("examples/exclusive-job/src/main.ts", "utf8"));
  await using server = await EmbeddedServer.start();
  const environment = { QUORATE_CONNECT: server.connectString };
  const tsx = join(process.cwd(), "node_modules/tsx/dist/cli.mjs");
  expect(await consumer.runWith(environment, process.execPath, tsx, "example.ts")).toContain("holding the lock");
  expect(await consumer.runWith(environment, "npx", "quorate", "get", "/reports/report-0000000000")).toBe("done");
});
