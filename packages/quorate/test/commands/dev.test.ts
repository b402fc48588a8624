import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ConnectError, connect, digestAcl, readAcl } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { type RefusingPort, refusingPort } from "../../../../test/support/network/refusing-port.ts";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { Call, call } from "../support/call.ts";

let directory: string;
/** Set as QUORATE_CONNECT for each call; dev must override it. */
let closedPort: RefusingPort;

beforeAll(async () => {
  closedPort = await refusingPort();
  directory = await mkdtemp(join(tmpdir(), "quorate-dev-"));
});

afterAll(async () => {
  await closedPort[Symbol.asyncDispose]();
  await rm(directory, { recursive: true, force: true });
});

test("dev prints its address, serves until Ctrl-C, and frees the port", async () => {
  const serving = new Call(["dev", "--port", "0"], closedPort);
  await serving.says(/^export QUORATE_CONNECT=127\.0\.0\.1:\d+$/m);
  const connectString = serving.stdout.trim().split("=")[1] ?? "";
  await using client = await connect(connectString);
  await client.create("/kept-nowhere", "x");
  serving.interrupt();
  expect(await serving.result).toMatchObject({ status: 130, stderr: expect.stringContaining("nothing is persisted") });
  await using next = await EmbeddedServer.start({ port: Number(connectString.split(":")[1]) });
  expect(next.stats.znodes).toBe(4);
});

test("dev runs a command with QUORATE_CONNECT set and returns its exit status", async () => {
  skipWithout("POSIX commands");
  const file = join(directory, "connect");
  const script = `printf %s "$QUORATE_CONNECT" > ${file}; exit 42`;
  expect(await call(["dev", "--port", "0", "--", "sh", "-c", script], closedPort)).toMatchObject({
    status: 42,
    stdout: "",
  });
  const connectString = await readFile(file, "utf8");
  expect(connectString).toMatch(/^127\.0\.0\.1:\d+$/);
  await expect(connect(connectString, { connectTimeoutMs: 200 })).rejects.toThrow(ConnectError);
  expect(await call(["dev", "--port", "0", "--", "no-such-command"], closedPort)).toMatchObject({ status: 127 });
});

test("dev reports a port in use, and whether a ZooKeeper server has it", async () => {
  await using other = await EmbeddedServer.start({ version: "3.8.4" });
  const port = String(other.port);
  const taken = await call(["dev", "--port", port], closedPort);
  expect(taken).toMatchObject({ status: 8, stdout: "" });
  expect(taken.stderr).toContain(
    `127.0.0.1:${port}: the port is in use by a ZooKeeper server (3.8.4). Choose another with --port`,
  );
  // With a child command, the status must be distinct from the child's.
  expect(await call(["dev", "--port", port, "--", "true"], closedPort)).toMatchObject({ status: 125 });

  const web = createServer((socket) => socket.end("HTTP/1.1 400 Bad Request\r\n\r\n")).listen(0, "127.0.0.1");
  await once(web, "listening");
  const atWeb = await call(["dev", "--port", String((web.address() as AddressInfo).port)], closedPort);
  expect(atWeb.stderr).toContain("the port is in use by another program");
  web.close();
});

test("dev --import preloads an export, including znodes under a restrictive ACL", async () => {
  const file = join(directory, "tree.json");
  const closed = digestAcl("jane", "secret");
  {
    await using server = await EmbeddedServer.start();
    const auth = [{ scheme: "digest", username: "jane", password: "secret" }] as const;
    await using client = await connect(server.connectString, { auth });
    await client.create("/app", "open", { acl: [closed, ...readAcl] });
    await client.create("/app/limit", "10");
    vi.stubEnv("QUORATE_AUTH", "digest:jane:secret");
    expect(await call(["export", "/app", "--acl", "-o", file], server)).toMatchObject({ status: 0 });
    vi.stubEnv("QUORATE_AUTH", undefined);
  }
  const serving = new Call(["dev", "--port", "0", "--import", file, "--json"], closedPort);
  await serving.says(/\{.*\}/);
  const { connectString } = JSON.parse(serving.stdout) as { readonly connectString: string };
  await using client = await connect(connectString);
  expect(Buffer.from((await client.get("/app/limit")).data ?? []).toString()).toBe("10");
  await expect(client.create("/app/more")).rejects.toMatchObject({ code: "NO_AUTH" });
  await client.close();
  serving.interrupt("SIGTERM");
  expect(await serving.result).toMatchObject({ status: 143 });
});

test.each([
  [["--version", "2.0"], "must be a release from 3.4 to 3.10"],
  [["--version", "3.10"], "in the form major.minor.patch"],
  [["--port", "65536"], "up to 65535"],
  [["--import", "/no/such/file"], "cannot read the export"],
])("dev %j is a usage error, even with a command", async (args, message) => {
  const wrong = await call(["dev", "--port", "0", ...args, "--", "true"], closedPort);
  expect(wrong).toMatchObject({ status: 2, stderr: expect.stringContaining(message) });
});

test("dev exits before listening if the --import file is invalid", async () => {
  const file = join(directory, "none.json");
  await writeFile(file, "{}");
  const wrong = await call(["dev", "--port", "0", "--import", file], closedPort);
  expect(wrong).toMatchObject({
    status: 2,
    stdout: "",
    stderr: expect.stringContaining("not written by 'quorate export'"),
  });
});

test.skipIf(process.platform === "win32").each([
  ["ENOTDIR", `${process.execPath}/program`],
  ["ENAMETOOLONG", `/${"a".repeat(5_000)}`],
])("dev exits with status 126 if its command fails to start with %s", async (code, program) => {
  const result = await call(["dev", "--port", "0", "--", program], closedPort);
  expect(result).toMatchObject({ status: 126, stderr: expect.stringContaining(`cannot run ${program}: ${code}`) });
});
