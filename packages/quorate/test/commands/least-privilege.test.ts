import { ConfigWatcher } from "@quorate/config";
import { type Client, digestAcl, Permission } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { refusingPort } from "../../../../test/support/refusing-port.ts";
import { useClient } from "../../../../test/support/use-server.ts";
import { type Called, call } from "../support/call.ts";

const acl = [digestAcl("admin", "secret", Permission.all), digestAcl("reader", "secret", Permission.read)];
let server: EmbeddedServer;
let client: Client;

useClient(
  (scene) => {
    ({ server, client } = scene);
  },
  { scope: "test" },
);

beforeEach(async () => {
  await client.addAuth({ scheme: "digest", username: "admin", password: "secret" });
  await using config = await ConfigWatcher.open(client, "/config", { default: 0, history: 5, acl });
  await config.set(1);
  await config.set(2);
});

afterEach(() => {
  vi.unstubAllEnvs();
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

test("export --acl warns only if the server has hidden the password hashes", async () => {
  expect(await callAs("reader", "export", "/config", "--acl", "--quiet")).toMatchObject({
    status: 0,
    stderr: expect.stringContaining("warning: the server hid password hashes"),
  });
  expect(await callAs("reader", "export", "/config")).toMatchObject({
    status: 0,
    stderr: expect.stringMatching(/^the export has no ACLs.*\n$/),
  });
  expect(await callAs("admin", "export", "/config", "--acl")).toMatchObject({ status: 0, stderr: "" });
});
