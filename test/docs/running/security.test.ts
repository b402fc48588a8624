import { resolve } from "node:path";
import { type Client, connect, digestAcl, openAcl, Permission, readAcl } from "@quorate/core";
import { expect, test } from "vitest";
import { isInstalled } from "../../../scripts/environment/packages.mjs";
import { RunningProcess } from "../../support/process/running-process.ts";
import { CompiledBlocks } from "../compile.ts";
import { codeBlock } from "../documents.ts";
import { Stage } from "./stage.ts";
import { startBlock } from "./start-block.ts";

const page = "docs/operating/security.md";
const setup = codeBlock(`${page}#an-operator-and-a-service`, "sh").code;
const firstWrites = codeBlock(`${page}#an-operator-and-a-service 2`, "sh").code;
const repair = codeBlock(`${page}#protecting-open-znodes`, "sh").code.replace(
  "examples/open-znodes.jq",
  `"${resolve("examples/open-znodes.jq")}"`,
);
const passwords = { OPS_PASSWORD: "ops secret", ORDERS_PASSWORD: "orders secret" };
const operator = digestAcl("ops", passwords.OPS_PASSWORD);
const complete = new Set([operator, digestAcl("orders", passwords.ORDERS_PASSWORD)]);

/** Runs a script in the operator's shell, and returns its stderr. */
async function run({ server, directory }: Stage, script: string): Promise<string> {
  const quorate = `quorate() { "${process.execPath}" "${resolve("packages/quorate/bin/quorate.js")}" "$@"; }\n`;
  const env = { ...passwords, QUORATE_CONNECT: server.connectString };
  await using shell = new RunningProcess("sh", ["-ec", quorate + setup + script], { cwd: directory, env });
  expect(await shell.result).toMatchObject({ status: 0 });
  return shell.stderr;
}

const connectOperator = ({ server }: Stage): Promise<Client> =>
  connect(server.connectString, { auth: { scheme: "digest", username: "ops", password: passwords.OPS_PASSWORD } });

async function expectProtected(stage: Stage, ops: Client, path: string): Promise<void> {
  expect(new Set((await ops.getAcl(path)).acl), path).toEqual(complete);
  await expect(stage.client.get(path), path).rejects.toMatchObject({ code: "NO_AUTH" });
  for (const name of await ops.children(path)) await expectProtected(stage, ops, `${path}/${name}`);
}

test("the operator's and the service's samples create znodes that only those two can access", async () => {
  await using stage = await Stage.open();
  expect(await run(stage, firstWrites)).not.toContain("warning");
  const block = codeBlock(`${page}#an-operator-and-a-service`);
  using compiled = new CompiledBlocks([block]);
  const env = { ORDERS_PASSWORD: passwords.ORDERS_PASSWORD, OPS_ID: operator.id.id };
  await using service = await startBlock(compiled.fileOf(block), { env: () => env }, stage);
  expect(await service.result).toMatchObject({ status: 0 });

  await using ops = await connectOperator(stage);
  expect((await ops.children("/orders")).toSorted()).toEqual([".history", "config", "invoices"]);
  await expectProtected(stage, ops, "/orders");
});

test.for(["/orders", "/"])("the repair of %s protects each open znode, histories included", async (root, { skip }) => {
  skip(!isInstalled("jq"), "jq is not installed");
  await using stage = await Stage.open();
  await run(stage, "quorate create /orders; quorate config set /orders/config {} --default-acl open");
  expect(await stage.client.children("/orders/.history/config")).toHaveLength(1);
  await using ops = await connectOperator(stage);
  await ops.create("/orders/an entry", null, { mode: "ephemeral", acl: openAcl });
  const anyoneIsAdmin = { perms: Permission.admin, id: { scheme: "world", id: "anyone" } };
  await ops.create("/orders/admin", null, { acl: [operator, anyoneIsAdmin] });
  await ops.create("/orders/public", null, { acl: [operator, ...readAcl] });

  await run(stage, repair.replace("/orders", root));

  expect((await ops.getAcl("/orders/public")).acl).toEqual([operator, ...readAcl]);
  await ops.delete("/orders/public");
  await expectProtected(stage, ops, "/orders");
});

test("rotate-password.mjs replaces the old identity, and names the znodes that it cannot change", async () => {
  await using stage = await Stage.open();
  await stage.client.create("/orders", null, { acl: [digestAcl("orders", "old")] });
  await stage.client.create("/rotated", null, { acl: [digestAcl("orders", "new")] });
  await stage.client.create("/shared", null, { acl: [digestAcl("orders", "old", Permission.read)] });

  const env = { OLD_PASSWORD: "old", NEW_PASSWORD: "new", QUORATE_CONNECT: stage.server.connectString };
  await using script = new RunningProcess(process.execPath, [resolve("examples/rotate-password.mjs")], { env });

  expect(await script.result).toMatchObject({ status: 0 });
  expect(script.stdout.trim().split("\n").toSorted()).toEqual(["changed /orders", "no admin permission: /shared"]);
});
