import { expect, test } from "vitest";
import { z } from "zod";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { decodeInstance, entryWithEnabled } from "../../src/entry/entry.ts";
import { type RegistryOptions, ServiceRegistry } from "../../src/index.ts";

const orders = { name: "orders", id: "a", address: "192.0.2.1", port: 80 };
const path = "/services/orders/a";
const zoned = z.object({ zone: z.string() });

async function start(options: RegistryOptions) {
  const client = await (await zookeeperForTest()).open();
  const stored = async () => decodeInstance(path, (await client.get(path)).data);
  return { client, registry: new ServiceRegistry(client, options), stored };
}

test.for([
  [{ schema: zoned.nullable() }, "views read null as undefined"],
  [{ schema: zoned.nullish(), springCloud: true }, "views read a missing payload as an object"],
] as const)("register() and update() reject the payload null if views would skip it (%#)", async ([options, text]) => {
  const { client, registry, stored } = await start(options);
  const error = { code: "INVALID_ENTRY", message: expect.stringContaining(text) };
  await expect(registry.register({ ...orders, payload: null })).rejects.toMatchObject(error);
  expect(await client.exists(path)).toBeUndefined();
  const registration = await registry.register<unknown>({ ...orders, payload: { zone: "eu" } });
  await expect(registration.update({ payload: null })).rejects.toMatchObject(error);
  expect(await stored()).toMatchObject({ payload: { zone: "eu" } });
});

test.for([{ schema: zoned.nullish() }, { schema: zoned.partial().nullable(), springCloud: true }])(
  "register() accepts the payload null if views accept it (%#)",
  async (options) => {
    const { registry } = await start(options);
    await registry.register({ ...orders, payload: null });
    expect((await registry.discover("orders")).instances).toHaveLength(1);
  },
);

test.for([{ name: { en: "Orders" } }, { id: [7] }])(
  "with springCloud, register() and update() reject the payload %j",
  async (payload) => {
    const { client, registry, stored } = await start({ springCloud: true });
    const error = {
      code: "INVALID_ARGUMENT",
      message: expect.stringContaining(`payload.${Object.keys(payload).join()}`),
    };
    await expect(registry.register({ ...orders, payload })).rejects.toMatchObject(error);
    const registration = await registry.register<unknown>({ ...orders, payload: { id: 7, name: null } });
    await expect(registration.update({ payload })).rejects.toMatchObject(error);
    const discovered = (await stored()).payload as object;
    await expect(registration.update({ payload: { ...discovered, ...payload } })).rejects.toMatchObject(error);
    expect(await client.exists(path)).toMatchObject({ version: 0 });
    await registry.register({ ...orders, id: "b", payload, springCloud: false });
  },
);

test("an explicit enabled sets Spring's status in a discovered payload, in both directions", async () => {
  const { registry, stored } = await start({ springCloud: true });
  const registration = await registry.register({ ...orders, enabled: false });
  const drained = await stored();
  const inService = { enabled: true, payload: { metadata: { instance_status: "UP" } } };
  await registration.update({ ...drained, enabled: true });
  await registration.update({ port: 81 });
  expect(await stored()).toMatchObject(inService);
  await registration.update({ ...drained, enabled: true });
  expect(await stored()).toMatchObject(inService);
  await registration.update({ ...(await stored()), enabled: false });
  expect(await stored()).toMatchObject({ payload: { metadata: { instance_status: "OUT_OF_SERVICE" } } });
  await registration.update(drained);
  await registration.update({ enabled: true });
  expect(await stored()).toMatchObject(inService);
  await registration.close();
  await registry.register({ ...drained, enabled: true });
  expect(await stored()).toMatchObject(inService);
});

test.for([{ instance_status: "DOWN" }, { metadata: { instance_status: "DOWN" } }])(
  "the status in the payload %j stays in a copy of the instance, until enabled is set",
  async (payload) => {
    const { registry, stored } = await start({ springCloud: true });
    const registration = await registry.register(orders);
    await registration.update({ ...registration.instance, payload });
    expect(await stored()).toMatchObject({ enabled: false });
    await registration.update({ enabled: true });
    expect(await stored()).toMatchObject({ enabled: true });
    expect(JSON.stringify(payload)).toContain("DOWN");
  },
);

test("an instance with a discovered, drained payload stays enabled after an operator has enabled it", async () => {
  const { client, registry, stored } = await start({ springCloud: true });
  const registration = await registry.register({ ...orders, enabled: false });
  await registration.update(await stored());
  await client.set(path, entryWithEnabled(path, (await client.get(path)).data, true));
  await registration.update({ port: 81 });
  await registration.update({ port: 82 });
  expect(await stored()).toMatchObject({ enabled: true, port: 82 });
});

test.for<[RegistryOptions, unknown]>([
  [{ schema: z.object({ at: z.date() }) }, { at: new Date(0) }],
  [{ schema: z.object({ count: z.bigint() }) }, { count: 5n }],
  [{ schema: z.strictObject({ zone: z.string() }), springCloud: true }, { zone: "eu" }],
  [
    { schema: z.object({ metadata: z.object({ weight: z.number() }) }), springCloud: true },
    { metadata: { weight: 1 } },
  ],
])("register() and update() reject a payload whose stored form fails validation (%#)", async ([options, payload]) => {
  const { client, registry } = await start(options);
  const error = { code: "INVALID_ENTRY", message: expect.stringContaining("views read") };
  await expect(registry.register({ ...orders, payload })).rejects.toMatchObject(error);
  expect(await client.exists(path)).toBeUndefined();
  const schema = z.union([z.object({ first: z.literal(true) }), options.schema as z.ZodType]);
  const registration = await registry.register<unknown>({ ...orders, schema, payload: { first: true } });
  await expect(registration.update({ payload })).rejects.toMatchObject(error);
  expect(await client.exists(path)).toMatchObject({ version: 0 });
});

test("register() accepts a Date and a bigint if the schema converts their stored form", async () => {
  const { registry } = await start({ schema: z.object({ at: z.coerce.date(), count: z.coerce.bigint() }) });
  const payload = { at: new Date(0), count: 5n };
  await registry.register({ ...orders, payload });
  expect((await registry.discover("orders")).instances).toMatchObject([{ payload }]);
});

test("a copy of the instance with enabled: true ends the drain in an adopted payload", async () => {
  const { registry, stored } = await start({ springCloud: true });
  const registration = await registry.register({ ...orders, enabled: false });
  const { payload } = await stored();
  await registration.update({ enabled: true });
  await registration.update({ payload });
  await registration.update({ ...registration.instance, enabled: true });
  expect(await stored()).toMatchObject({ enabled: true, payload: { metadata: { instance_status: "UP" } } });
});
