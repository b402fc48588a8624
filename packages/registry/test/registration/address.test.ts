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
  "$(POD_IP)",
];
const usable = [
  "a.test.",
  "my_host",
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

test.for([
  ...wildcards.map((address) => [address, "other machines cannot reach"] as const),
  ...malformed.map((address) => [address, "not a host name or IP address"] as const),
])("register() and update() store the address %j, and warn once each", ([address, reason]) =>
  withClient(async (client, warnings) => {
    const registration = await new ServiceRegistry(client).register({ name: "orders", address, port: 80 });
    await registration.update({ ...registration.instance, enabled: false });
    expect(warnings).toEqual([expect.stringContaining(reason)]);
    expect(warnings[0]).toContain(JSON.stringify(address));
    await registration.update({ address: "b.test" });
    await registration.update({ address });
    expect(warnings).toHaveLength(2);
    const { data } = await client.get(registration.instance.path);
    expect(JSON.parse(Buffer.from(data ?? []).toString())).toMatchObject({ address });
  }),
);

test.for(usable)("register() does not warn of the address %j", (address) =>
  withClient(async (client, warnings) => {
    await new ServiceRegistry(client).register({ name: "orders", address, port: 80 });
    expect(warnings).toEqual([]);
  }),
);

test.for(["http://me:secret@a.test", "http://a.test/?token=secret", "http://a.test/hooks/secret"])(
  "the warning of %s has no secret",
  (address) =>
    withClient(async (client, warnings) => {
      await new ServiceRegistry(client).register({ name: "orders", address, port: 80 });
      expect(warnings).toEqual([expect.not.stringContaining("secret")]);
    }),
);

test("Dubbo's register() warns of a wildcard", () =>
  withClient(async (client, warnings) => {
    const provider = { name: "com.example.Api", address: "0.0.0.0", port: 1, protocol: "tri", application: "app" };
    await new DubboRegistry(client).register(provider);
    expect(warnings).toEqual([expect.stringContaining("other machines cannot reach")]);
  }));

describe("the default address", () => {
  const orders = { name: "orders", port: 80 };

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
        const registration = await new ServiceRegistry(client).register(orders);
        local.mockReturnValue(reported);
        await client.delete(registration.instance.path);
        await world.run("5s");
        expect([registration.isPresent, registration.instance.address]).toEqual([true, "127.0.0.2"]);
        expect(warnings).toHaveLength(1);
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
