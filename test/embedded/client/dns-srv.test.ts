import dns from "node:dns/promises";
import { connect } from "@quorate/core";
import { EmbeddedServer, FaultProxy } from "@quorate/testing";
import { afterAll, afterEach, expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { DnsServer } from "../../support/network/dns-server.ts";
import { addressOf } from "../../support/network/wire.ts";
import { zookeeperForFile } from "../../support/zookeeper.ts";

const service = "_zookeeper._tcp.example.com";
const before = dns.getServers();
let names: DnsServer;
let server: EmbeddedServer;

zookeeperForFile(
  async (zookeeper) => {
    names = await DnsServer.start();
    dns.setServers([names.address]);
    server = zookeeper.server;
  },
  { checkLeaks: false },
);

afterEach(() => names.services.clear());

afterAll(async () => {
  dns.setServers(before);
  await names[Symbol.asyncDispose]();
});

const named = (connectString: string): string => connectString.replace("127.0.0.1", "localhost");

test("connect() with dns-srv:// takes its servers from the SRV records", async () => {
  names.services.set(service, [named(server.connectString)]);
  await using client = await connect(`dns-srv://${service}/app`);
  await client.create("/");
  await using plain = await connect(server.connectString);
  expect(await plain.exists("/app")).toBeDefined();
  expect(client.servers).toEqual([named(server.connectString)]);
});

test("a session moves to a server that was added to the SRV records after it connected", async () => {
  const old = await FaultProxy.listen({ target: addressOf(server.connectString) });
  await using next = await FaultProxy.listen({ target: addressOf(server.connectString) });
  names.services.set(service, [named(old.connectString)]);
  await using client = await connect(`dns-srv://${service}`);
  const { session } = client;
  names.services.set(service, [named(next.connectString)]);
  await old.close();
  await eventually(() => expect(client.servers).toEqual([named(next.connectString)]));
  await client.whenConnected();
  expect(client.session).toBe(session);
});

test("connect() rejects and names the service if it has no SRV records", async () => {
  const connecting = connect(`dns-srv://${service}`, { connectTimeoutMs: 1000 });
  await expect(connecting).rejects.toMatchObject({
    code: "CONNECT",
    message: expect.stringContaining(`dns-srv://${service} (cannot look up the SRV records of`),
  });
});

test("a client with waitForSession: false connects when the SRV records appear", async () => {
  await using client = await connect(`dns-srv://${service}`, { waitForSession: false });
  await eventually(() => expect(client.failedAttempts).not.toEqual([]));
  names.services.set(service, [named(server.connectString)]);
  expect(await client.exists("/", { timeoutMs: 30_000 })).toBeDefined();
});

test("setServers() stops the client from following the SRV records", async () => {
  names.services.set(service, [named(server.connectString)]);
  await using client = await connect(`dns-srv://${service}`);
  client.setServers(server.connectString);
  names.services.set(service, ["gone.example.com:2181"]);
  const seen: string[] = [];
  for await (const state of client.states()) {
    if (seen.push(state) === 1) server.dropConnections();
    if (seen.length > 1 && state === "connected") break;
  }
  expect(client.servers).toEqual([server.connectString]);
});

test("connect() with a short dns-srv:// name finds the records in a search domain, and stays with that domain", async () => {
  vi.stubEnv("LOCALDOMAIN", "shop.svc.test svc.test");
  onTestFinished(() => void vi.unstubAllEnvs());
  const old = await FaultProxy.listen({ target: addressOf(server.connectString) });
  names.services.set("_client._tcp.zk.svc.test", [named(old.connectString)]);
  await using client = await connect("dns-srv://_client._tcp.zk");
  names.services.set("_client._tcp.zk.shop.svc.test", [named(old.connectString)]);
  names.services.set("_client._tcp.zk.svc.test", [named(server.connectString)]);
  await old.close();
  await eventually(() => expect(client.servers).toEqual([named(server.connectString)]));
});
