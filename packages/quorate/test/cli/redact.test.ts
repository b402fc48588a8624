import type { EmbeddedServer } from "@quorate/testing";
import { afterEach, expect, test, vi } from "vitest";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { call } from "../support/call.ts";

let server: EmbeddedServer;

zookeeperForFile((zookeeper) => {
  server = zookeeper.server;
});

afterEach(() => {
  vi.unstubAllEnvs();
});

const secrets = [
  "---\npassword: 'hunter2'\n",
  "-----BEGIN PRIVATE KEY----- hunter2 -----END PRIVATE KEY-----",
  "LS0tLS1hunter2",
  `QmFnIEF0hunter2${"A".repeat(160)}`,
  '{"password":"hunter2"}',
  "password=hunter2",
  "digest:ops:hunter2",
];

test.each([
  "DATA",
  "set DATA",
  "set /a --file DATA",
  "set /a --version=DATA",
  "import DATA",
  "create /a x --acl DATA",
  "config set /a --wait DATA",
  "config set /a 1 --format DATA",
  "config set /a 1 --schema DATA",
  "config rollback /a DATA",
  "ls --auth-file DATA",
  "lock /a --tls-key DATA -- true",
  "lock /a true --password=DATA",
  "lock /a true -pDATA",
])("quorate %s fails without printing a document or secret", async (line) => {
  for (const secret of secrets) {
    const args = line.split(" ").map((word) => word.replace("DATA", secret));
    for (const flags of [[], ["--json"]]) {
      const { status, stdout, stderr } = await call([...flags, ...args], server);
      expect([2, 125]).toContain(status);
      expect(stdout + stderr).not.toContain("hunter2");
    }
  }
});

test.each(["set hunter2 /db/password", "set hunter2", "create hunter2", "config set hunter2", "queue put hunter2"])(
  "quorate %s does not print the password in the place of its path",
  async (line) => {
    for (const flags of [[], ["--json"]]) {
      const { status, stdout, stderr } = await call([...flags, ...line.split(" ")], server);
      expect([status, stderr]).toEqual([2, expect.stringContaining("path must start with /")]);
      expect(stdout + stderr).not.toContain("hunter2");
    }
  },
);

test.each(["QUORATE_TLS_KEY", "QUORATE_TLS_CERT"])("ls does not print a key in %s", async (name) => {
  vi.stubEnv(name, secrets[1]);
  const result = await call(["ls", "--json"], server);
  expect(result).toMatchObject({ status: 2, stderr: expect.not.stringContaining("hunter2") });
});

test.each([
  ["ls --tls-key missing.pem", "missing.pem"],
  ["get orders", "orders"],
  ["set /orders/ 1", "/orders/"],
  ["ls --jsno", "Did you mean --json?"],
  ["set /a --version one", "'one'"],
])("quorate %s names the mistake", async (line, says) => {
  expect((await call(line.split(" "), server)).stderr).toContain(says);
});
