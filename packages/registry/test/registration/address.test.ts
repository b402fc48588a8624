import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { type Client, connect } from "@quorate/core";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { testLogger } from "../../../../test/support/logger.ts";
import { DubboRegistry } from "../../src/dubbo.ts";
import { ServiceRegistry } from "../../src/index.ts";

function withClient(
  callback: (client: Client, warnings: readonly string[], world: World) => Promise<void>,
): Promise<void> {
  return simulate({ seed: 1 }, async (world) => {
    const warnings: string[] = [];
    const warn = (message: string): void => void (message.startsWith("registering ") && warnings.push(message));
    const logger = testLogger({ warn });
    await callback(await connect(world.ensemble({ members: 1 }).connectString, { logger }), warnings, world);
  });
}

const wildcards = [
  "0.0.0.0",
  "::",
  "[::]",
  "::0",
  "0::",
  "0000:0000:0000:0000:0000:0000:0000:0000",
  "0:0:0:0:0:0:0:0",
  "::ffff:0.0.0.0",
  "::ffff:0:0",
  "0",
  "::0.0.0.0",
  "0:0:0:0:0:ffff:0.0.0.0",
  "::%eth0",
];
const malformed = [
  "a.test:80",
  "[::1]:80",
  "http://a.test",
  "a.test ",
  "a.test\r",
  '"a.test"',
  "a.test,b.test",
  "[2001:db8::1]80",
  "*",
  "8080",
  "...",
  "-",
  "a..test",
  "10.0.0.256",
  "10.0.0.5.8080",
  "0x0",
  "0.0.0.0.",
  "$(POD_IP)",
];
const usable = [
  "a.test.",
  "my_host",
  "3f2a9c1b7d40",
  "bücher.test",
  "192.0.2.1",
  "::1",
  "[2001:db8::1]",
  "[2001:db8::10]",
  "10.0.0.0",
  "0.0.0.0.a.test",
  "fd00:0:0:0:0:0:0:0",
  "0000:0000:0000:0000:0000:0000:0000:0001",
  "2001:db8::",
  "fe80::1%eth0",
];

const provider = { name: "com.example.Api", port: 1, protocol: "tri", application: "app" };

function invalid(text: string) {
  return { code: "INVALID_ARGUMENT", message: expect.stringContaining(text) };
}

test.for([
  ...wildcards.map((address) => [address, 'omit the "address" option'] as const),
  ...malformed.map((address) => [address, "remove any scheme, port, quotes and spaces"] as const),
])("register() and update() reject the address %j, and write nothing", ([address, advice]) =>
  withClient(async (client) => {
    const registry = new ServiceRegistry(client);
    await expect(registry.register({ name: "orders", address })).rejects.toMatchObject(invalid(advice));
    await expect(new DubboRegistry(client).register({ ...provider, address })).rejects.toMatchObject(invalid(advice));
    expect(await client.children("/")).toEqual(["zookeeper"]);

    const registration = await registry.register({ name: "orders", address: "b.test" });
    await expect(registration.update({ address })).rejects.toMatchObject(invalid(advice));
    expect(registration.instance.address).toBe("b.test");
    expect(await client.exists(registration.instance.path)).toMatchObject({ version: 0 });
  }),
);

test.for(usable)("register() accepts the address %j", (address) =>
  withClient(async (client, warnings) => {
    const { instance } = await new ServiceRegistry(client).register({ name: "orders", address, port: 80 });
    expect([instance.address, warnings]).toEqual([address, []]);
  }),
);

test.for(["http://me:secret@a.test", "http://a.test/?token=secret", "http://a.test/hooks/secret"])(
  "the error for the address %s has no secret",
  (address) =>
    withClient(async (client) => {
      const error = { message: expect.not.stringContaining("secret") };
      await expect(new ServiceRegistry(client).register({ name: "orders", address })).rejects.toMatchObject(error);
      await expect(new DubboRegistry(client).register({ ...provider, address })).rejects.toMatchObject(error);
    }),
);

describe("the default address", () => {
  const orders = { name: "orders", port: 80 };
  const localServers = ["localhost:2181", "127.0.0.2:2181", "[::1]:2181", "0.0.0.0:2181", "zk.localhost:2181"];

  /** Replaces the machine's interfaces with the loopback interface and one that has these addresses. */
  function stubInterfaces(addresses: readonly string[]): void {
    const infoOf = (address: string, internal = false) =>
      ({ address, internal, family: address.includes(":") ? "IPv6" : "IPv4" }) as os.NetworkInterfaceInfo;
    const interfaces = { lo: [infoOf("127.0.0.1", true)], eth0: addresses.map((address) => infoOf(address)) };
    const spy = vi.spyOn(os, "networkInterfaces").mockReturnValue(interfaces);
    syncBuiltinESMExports();
    onTestFinished(() => {
      spy.mockRestore();
      syncBuiltinESMExports();
    });
  }

  test.for<[expected: string, reported: string | undefined, external: string[], warning?: RegExp]>([
    ["192.0.2.1", "::ffff:192.0.2.1", ["192.0.2.2"]],
    ["10.127.0.1", "10.127.0.1", []],
    ["192.0.2.2", undefined, ["2001:db8::1", "192.0.2.2", "192.0.2.3"]],
    ["2001:db8::1", undefined, ["2001:db8::1", "2001:db8::2"]],
    ["127.0.0.1", undefined, [], /"address" option$/],
    ["::1", "::1", ["192.0.2.2"], /192\.0\.2\.2/],
  ])("is %s if the driver reports %s and the machine has %j", ([expected, reported, external, warning]) => {
    stubInterfaces(external);
    return withClient(async (client, warnings) => {
      vi.spyOn(client, "localAddress", "get").mockReturnValue(reported);
      vi.spyOn(client, "servers", "get").mockReturnValue(localServers);
      const { instance } = await new ServiceRegistry(client).register(orders);
      expect(instance.address).toBe(expected);
      expect(warnings).toEqual(warning === undefined ? [] : [expect.stringMatching(warning)]);
    });
  });

  test.for([undefined, "::ffff:127.0.0.2"])(
    "stays in a recreated entry, with no second warning, if the driver reports %s",
    (reported) =>
      withClient(async (client, warnings, world) => {
        const local = vi.spyOn(client, "localAddress", "get").mockReturnValue("127.0.0.2");
        vi.spyOn(client, "servers", "get").mockReturnValue(localServers);
        const registration = await new ServiceRegistry(client).register(orders);
        local.mockReturnValue(reported);
        await client.delete(registration.instance.path);
        await world.run("5s");
        expect([registration.isPresent, registration.instance.address]).toEqual([true, "127.0.0.2"]);
        expect(warnings).toHaveLength(1);
      }),
  );

  test("is loopback if the ensemble is addressed by this machine's host name", () =>
    withClient(async (client) => {
      vi.spyOn(client, "localAddress", "get").mockReturnValue("127.0.0.1");
      vi.spyOn(client, "servers", "get").mockReturnValue([`${os.hostname().toUpperCase()}:2181`]);
      expect((await new ServiceRegistry(client).register(orders)).instance.address).toBe("127.0.0.1");
    }));

  test.for(["zk2:2181", "192.0.2.2:2181", "[2001:db8::1]:2181", "127.example.org:2181"])(
    "is rejected if it is loopback and the ensemble includes %s",
    (server) =>
      withClient(async (client) => {
        vi.spyOn(client, "localAddress", "get").mockReturnValue("127.0.0.1");
        vi.spyOn(client, "servers", "get").mockReturnValue(["127.0.0.1:2181", server]);
        const error = invalid('set the "address" option');
        await expect(new ServiceRegistry(client).register(orders)).rejects.toMatchObject(error);
        await expect(new DubboRegistry(client).register(provider)).rejects.toMatchObject(error);
        expect(await client.children("/")).toEqual(["zookeeper"]);
        await new ServiceRegistry(client).register({ ...orders, address: "127.0.0.1" });
      }),
  );

  test.for([ServiceRegistry, DubboRegistry])("does not change to loopback in a recreated entry (%#)", (Registry) =>
    withClient(async (client, _warnings, world) => {
      const local = vi.spyOn(client, "localAddress", "get").mockReturnValue("192.0.2.1");
      const registration = await new Registry(client).register(orders);
      local.mockReturnValue("127.0.0.1");
      await client.delete(registration.instance.path);
      await world.run("5s");
      expect((await new Registry(client).discover("orders")).instances).toMatchObject([{ address: "192.0.2.1" }]);
    }),
  );

  test("does not replace the address of update() in a recreated entry", () =>
    withClient(async (client, _warnings, world) => {
      const registration = await new ServiceRegistry(client).register(orders);
      await registration.update({ address: "a.test" });
      await registration.update({ port: 81 });
      await client.delete(registration.instance.path);
      await world.run("5s");
      expect([registration.isPresent, registration.instance.address]).toEqual([true, "a.test"]);
    }));
});
