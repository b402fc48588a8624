import { Client, readAcl } from "@quorate/core";
import { setEnabled } from "@quorate/inspector/parts";
import { ServiceRegistry } from "@quorate/registry";
import type { EmbeddedServer } from "@quorate/testing";
import { beforeEach, expect, test, vi } from "vitest";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { type Called, call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let registry: ServiceRegistry;
let first: Awaited<ReturnType<typeof register>>;

const register = (id: string, port = 80) => registry.register({ name: "orders", id, address: "127.0.0.1", port });
const services = (line: string): Promise<Called> => call(["services", ...line.split(" ")], server);

async function isEnabled(id: string): Promise<boolean> {
  return !String(Buffer.from((await client.get(`/services/orders/${id}`)).data ?? [])).includes('"enabled":false');
}

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  server = zookeeper.server;
  client = await zookeeper.open();
  registry = zookeeper.use(new ServiceRegistry(client));
  first = await register("a");
  await register("b");
});

test("--drain and --enable can be repeated, and the last enabled instance needs --force", async () => {
  for (const [line, ...expected] of [
    ["orders --drain a", 0, false, true],
    ["orders --drain a", 0, false, true],
    ["orders --drain typo", 3, false, true],
    ["typo --enable a", 3, false, true],
    ["--drain b", 2, false, true],
    ["orders --drain b --enable a", 2, false, true],
    ["orders --drain b --drain a", 2, false, true],
    ["orders --drain b", 4, false, true],
    ["orders --drain b --force", 0, false, false],
    ["orders --drain b", 0, false, false],
    ["orders --enable a", 0, true, false],
    ["orders --enable a", 0, true, false],
  ] as const) {
    expect([(await services(line)).status, await isEnabled("a"), await isEnabled("b")], line).toEqual(expected);
  }
});

test("--drain --json prints the new state, also after a lost response whose write it can prove", async () => {
  const drop = server.failNext({ op: "multi", when: "after" });
  const { stdout } = await services("orders --drain a --json");
  expect(JSON.parse(stdout)).toEqual({ path: "/services/orders/a", id: "a", enabled: false });
  expect([drop.state, await isEnabled("a")]).toEqual(["dropped", false]);
});

test("--drain --json reports an unknown id as NO_NODE", async () => {
  expect(JSON.parse((await services("orders --drain typo --json")).stderr).error.code).toBe("NO_NODE");
});

function beforeNextCommit(meanwhile: () => Promise<unknown>): Disposable {
  return vi.spyOn(Client.prototype, "transaction").mockImplementationOnce(function (this: Client) {
    const transaction = this.transaction();
    vi.spyOn(transaction, "commit").mockImplementationOnce(async (options) => {
      await meanwhile();
      return transaction.commit(options);
    });
    return transaction;
  });
}

test("--drain exits with status 4 if the only other instance is drained between its check and its write", async () => {
  using _spy = beforeNextCommit(() => setEnabled(client, "/services/orders/b", false, {}, {}));
  const { status, stderr } = await services("orders --drain a");
  expect([status, await isEnabled("a"), await isEnabled("b")]).toEqual([4, true, false]);
  expect(stderr).toContain("last enabled instance");
});

test("--drain warns that it may not last if it may not write the service's directory", async () => {
  await client.setAcl("/services/orders", readAcl);
  const { status, stderr } = await services("orders --drain a");
  expect([status, await isEnabled("a")]).toEqual([0, false]);
  expect(stderr).toContain("may not last");
});

const update = (load: number): Promise<unknown> => first.update({ payload: { load } });

test.each([
  ["an update of the payload", 0, () => update(1)],
  ["another drain", 0, () => first.update({ enabled: false })],
  [
    "a restart and an update",
    4,
    async () => {
      await first.close();
      first = await register("a", 81);
      await update(1);
    },
  ],
  [
    "two updates and a lost response",
    9,
    async () => {
      for (const load of [1, 2]) await update(load);
      server.failNext({ op: "multi", when: "after" });
    },
  ],
])("after %s between its read and its write, --drain exits with %i", async (_, status, meanwhile) => {
  using _spy = beforeNextCommit(meanwhile);
  expect([(await services("orders --drain a")).status, await isEnabled("a")]).toEqual([status, status !== 0]);
});

test("the help says that a restart ends a drain, as it does", async () => {
  await services("orders --drain a");
  await first.close();
  await register("a");
  expect(await isEnabled("a")).toBe(true);
  expect((await services("--help")).stdout).toMatch(/until\s+--enable\s+or\s+its\s+restart/);
});
