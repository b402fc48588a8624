import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { ConfigWatcher } from "@quorate/config";
import { Client, digestAcl, Permission } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { refusingPort } from "../../../../test/support/network/refusing-port.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { type Called, call } from "../support/call.ts";

const acl = [digestAcl("admin", "secret", Permission.all), digestAcl("reader", "secret", Permission.read)];
let server: EmbeddedServer;
let client: Client;
let directory: string;

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  server = zookeeper.server;
  client = await zookeeper.open();
  directory = await zookeeper.temporaryDirectory();
});

beforeEach(async () => {
  await client.addAuth({ scheme: "digest", username: "admin", password: "secret" });
  await using config = await ConfigWatcher.open(client, "/config", { default: 0, history: 5, acl });
  await config.set(1);
  await config.set(2);
});

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

function callAs(user: string, ...args: readonly string[]): Promise<Called> {
  vi.stubEnv("QUORATE_AUTH", `digest:${user}:secret`);
  return call(args, server);
}

test.each([
  ["history", 0],
  ["diff", 1],
])("config %s prints the same for a read-only identity as for an administrator", async (command, status) => {
  const { stdout } = await callAs("admin", "config", command, "/config", "--json");
  expect(await callAs("reader", "config", command, "/config", "--json")).toEqual({ status, stdout, stderr: "" });
});

test("doctor prints the identity and reports a problem if the root is unreadable", async () => {
  await client.setAcl("/", acl);
  await using adminServer = await refusingPort();
  const { status, stdout } = await callAs("other", "doctor", "--admin-port", String(adminServer.port));
  expect(stdout).toMatch(/identity .*digest:other/);
  expect(stdout).toMatch(/problem +tree +no read permission for \//);
  expect(status).toBe(1);
});

test("export --acl prints the export and then fails if the server has hidden the password hashes", async () => {
  expect(await callAs("reader", "export", "/config", "--acl", "--quiet")).toMatchObject({
    status: 5,
    stdout: expect.stringContaining('"nodes"'),
    stderr: expect.stringContaining("the server hid password hashes"),
  });
  expect(await callAs("reader", "export", "/config")).toMatchObject({ status: 0, stderr: "" });
  expect(await callAs("admin", "export", "/config", "--acl")).toMatchObject({ status: 0, stderr: "" });
});

test("export --acl -o writes no file if the server has hidden the password hashes", async () => {
  expect(await callAs("reader", "export", "/config", "--acl", "-o", join(directory, "export.json"))).toMatchObject({
    status: 5,
    stderr: expect.stringContaining("admin permission"),
  });
  expect(await readdir(directory)).toEqual([]);
});

test.each(["--quiet", "--json"])("config set %s sends no request for the note that it omits", async (flag) => {
  const exists = vi.spyOn(Client.prototype, "exists");
  const countRequests = async (...args: string[]): Promise<number> => {
    exists.mockClear();
    expect(await callAs("admin", "config", "set", "/config", ...args)).toMatchObject({ status: 0 });
    return exists.mock.calls.filter(([path]) => path === "/.history").length;
  };
  expect(await countRequests("3", flag)).toBe((await countRequests("4")) - 1);
});

test("stat exits with 5 without read permission, as its help says", async () => {
  expect(await callAs("other", "stat", "/config")).toMatchObject({ status: 5 });
  const { stdout } = await call(["stat", "--help"], server);
  expect(stdout.replaceAll(/\s+/g, " ")).toContain("require read permission; without it, the status is 5");
});
