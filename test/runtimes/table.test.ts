import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { RunningProcess } from "../support/process/running-process.ts";
import { makeCertificates } from "../support/security/certificates.ts";
import { NativeBinding } from "./support/binding.ts";
import { folderOf, type Runtime, runOn } from "./support/runtimes.ts";

type Outcomes = Readonly<Record<string, string>>;

/** The columns of the table in docs/reference/runtimes.md, in their order. */
const columns: readonly Runtime[] = ["node-20", "node-22", "node-24", "node-26", "bun", "deno"];

/** The table lists only exceptions, so these must work on every runtime. */
const portable = [
  "@quorate/core",
  "@quorate/core, TLS",
  "@quorate/lock",
  "@quorate/leader",
  "@quorate/shards",
  "@quorate/liveness",
  "@quorate/config",
  "@quorate/sync",
  "@quorate/schedule",
  "@quorate/inspector",
  "@quorate/registry",
  "@quorate/registry/dubbo",
  "@quorate/otel",
  "@quorate/nestjs",
  "@quorate/testing",
  "quorate",
];

/** The table's column for a runtime: the first word of each cell, by package. */
async function documented(runtime: Runtime): Promise<Outcomes> {
  const page = await readFile("docs/reference/runtimes.md", "utf8");
  // Kerberos needs a KDC and a compiled addon: see test/processes/kerberos.test.ts.
  const rows = page.split("\n").filter((line) => line.startsWith("| `") && !line.includes("@quorate/kerberos"));
  return Object.fromEntries(
    rows.map((row) => {
      const [name = "", ...cells] = row.split("|").slice(1, -1);
      return [name.replaceAll("`", "").trim(), /\w+/.exec(cells[columns.indexOf(runtime)] ?? "")?.[0] ?? ""];
    }),
  );
}

/** Runs a program that uses every package, and then the command. */
async function found(runtime: Runtime): Promise<Outcomes> {
  // The installed binding was compiled for the Node.js that runs the tests.
  const needsBinding = runtime.startsWith("node") && runtime !== `node-${process.versions.node.split(".")[0]}`;
  await using binding = needsBinding ? await NativeBinding.compile(runtime) : undefined;
  const { ca, server } = await makeCertificates();
  const env = { CA: ca, KEY: server.key, CERT: server.cert, ZOOKEEPER_PREBUILD: binding?.folder ?? "" };
  const outcomes = JSON.parse(await runOn(runtime, ["test/runtimes/programs/packages.mjs"], env)) as Outcomes;
  return { ...outcomes, quorate: await useCommand(runtime) };
}

async function useCommand(runtime: Runtime): Promise<string> {
  await using server = await EmbeddedServer.start();
  const quorate = (...args: readonly string[]): Promise<string> =>
    runOn(runtime, ["packages/quorate/bin/quorate.js", ...args], { QUORATE_CONNECT: server.connectString });
  expect(await quorate("create", "/a", "data")).toBe("/a\n");
  expect(await quorate("lock", "/lock", "--", "sh", "-c", "echo $QUORATE_FENCING_TOKEN")).toMatch(/^\d+\n$/);
  return "yes";
}

test.for(columns)("docs/reference/runtimes.md lists the packages that work on %s", async (runtime) => {
  const expected = { ...Object.fromEntries(portable.map((name) => [name, "yes"])), ...(await documented(runtime)) };
  expect(await found(runtime)).toEqual(expected);
});

test("a lock works on Deno with only --allow-net and --allow-sys", async () => {
  await using server = await EmbeddedServer.start();
  const args = ["run", "--no-prompt", "--no-lock", "--allow-net", "--allow-sys", "test/runtimes/programs/one-lock.mjs"];
  await using program = new RunningProcess(join(folderOf("deno"), "deno"), [...args, server.connectString]);
  expect(await program.result).toMatchObject({ status: 0, stdout: "held\n" });
});
