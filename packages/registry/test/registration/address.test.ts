import { type Client, connect } from "@quorate/core";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { DubboRegistry } from "../../src/dubbo.ts";
import { ServiceRegistry } from "../../src/index.ts";

function withClient(callback: (client: Client, warnings: readonly string[]) => Promise<void>): Promise<void> {
  return simulate({ seed: 1 }, async (world) => {
    const warnings: string[] = [];
    const warn = (message: string): void => void (message.startsWith("registering ") && warnings.push(message));
    const logger = { debug() {}, info() {}, warn, error() {} };
    await callback(await connect(world.ensemble({ members: 1 }).connectString, { logger }), warnings);
  });
}

const wildcards = ["0.0.0.0", "::", "[::]", "::0", "0:0:0:0:0:0:0:0", "::ffff:0.0.0.0"];
const malformed = [
  "a.test:80",
  "[::1]:80",
  "http://a.test",
  "a.test ",
  "a.test\r",
  '"a.test"',
  "a.test,b.test",
  "*",
  "$(POD_IP)",
];
const usable = ["a.test.", "my_host", "bücher.test", "192.0.2.1", "::1", "[2001:db8::1]", "2001:db8::", "fe80::1%eth0"];

test.for([
  ...wildcards.map((address) => [address, "other machines cannot reach"] as const),
  ...malformed.map((address) => [address, "not a host name or IP address"] as const),
])("register() and update() store the address %j, and warn once each", ([address, reason]) =>
  withClient(async (client, warnings) => {
    const registration = await new ServiceRegistry(client).register({ name: "orders", address, port: 80 });
    await registration.update({ ...registration.instance, enabled: false });
    expect(warnings).toEqual([expect.stringContaining(reason)]);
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
