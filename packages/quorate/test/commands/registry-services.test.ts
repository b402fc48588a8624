import { connect } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { Call, call } from "../support/call.ts";

let server: EmbeddedServer;

zookeeperForFile((zookeeper) => {
  server = zookeeper.server;
});

test("services brackets IPv6 addresses, and --watch starts with the current state", async () => {
  await using client = await connect(server.connectString);
  await using registry = new ServiceRegistry(client, { basePath: "/services" });
  await registry.register({ name: "six", id: "one", address: "2001:db8::7", port: 80 });
  expect(await call(["services", "six"], server)).toMatchObject({
    stdout: expect.stringMatching(/^one +\[2001:db8::7\]:80 /m),
  });
  for (const [args, expected] of [
    [["services", "six", "--watch"], /present +\[2001:db8::7\]:80 {2}one\n/],
    [["services", "--watch"], /present +six\n/],
    [["services", "six", "--watch", "--json"], /"type":"there"/],
    [["services", "--watch", "--json"], /"type":"there","name":"six"/],
  ] as const) {
    const watching = new Call(args, server);
    await watching.says(expected);
    watching.interrupt();
    expect(await watching.result).toMatchObject({ status: 130 });
  }
});

test("register fails and writes nothing under the name of a Dubbo application", async () => {
  await using client = await connect(server.connectString);
  await using registry = new ServiceRegistry(client);
  const payload = { "@class": "org.apache.dubbo.registry.zookeeper.ZookeeperInstance" };
  await registry.register({ name: "billing", id: "java:20880", address: "java", port: 20880, payload });
  const result = await call(["register", "billing", "--address", "node", "--port", "80", "--", "true"], server);
  expect(result).toMatchObject({ stderr: expect.stringContaining("belongs to a Dubbo application") });
  expect(result.status).not.toBe(0);
  expect(await client.children("/services/billing")).toEqual(["java:20880"]);
});
