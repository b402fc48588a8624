import { type Client, readAcl } from "@quorate/core";
import { pause } from "@quorate/core/internal";
import { decodeInstance, ServiceRegistry, type ServiceType } from "@quorate/registry";
import { expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { setEnabled } from "../../src/inspection/changes/set-enabled.ts";
import { Inspection } from "../../src/inspection/inspection.ts";
import { instanceOf } from "../../src/inspection/layouts/service.ts";

const directory = "/services/orders";
const orders = { name: "orders", address: "10.0.0.1", port: 80 };

async function start(serviceType: ServiceType = "DYNAMIC") {
  const { server, open, use } = await zookeeperForTest();
  const [owner, operator] = [await open(), await open()];
  const a = await new ServiceRegistry(owner).register({ ...orders, id: "a", serviceType });
  const b = await new ServiceRegistry(operator).register({ ...orders, id: "b" });
  const inspection = use(await Inspection.open(operator, { allowChanges: true }));
  const change = ({ instance: { path } }: typeof a, enabled: boolean) =>
    inspection.change({ do: "set-enabled", path, enabled });
  const isEnabled = async ({ instance: { path } }: typeof a) =>
    decodeInstance(path, (await operator.get(path)).data).enabled;
  /** Expires the session of `a`, which reads nothing from the start of `meanwhile`. */
  const expireAfter = async (meanwhile: () => Promise<unknown>): Promise<void> => {
    const { session } = owner;
    vi.spyOn(session, "get").mockRejectedValue(new Error("disconnected"));
    await meanwhile();
    server.expireSession(session.id);
    await eventually(() => owner.session !== session && a.isPresent);
  };
  return { server, operator, inspection, a, b, change, isEnabled, expireAfter };
}

test.for(["DYNAMIC", "DYNAMIC_SEQUENTIAL"] as const)(
  "a %s instance keeps a change that it could not read before its session expired",
  async (serviceType) => {
    const { a, change, isEnabled, expireAfter } = await start(serviceType);
    for (const enabled of [false, true]) {
      await expireAfter(() => change(a, enabled));
      expect([await isEnabled(a), a.instance.enabled]).toEqual([enabled, enabled]);
    }
  },
);

test("a recorded drain does not return after update() has enabled the instance", async () => {
  const { a, change, isEnabled, expireAfter } = await start();
  await change(a, false);
  await a.update({ enabled: true });
  await expireAfter(async () => {});
  expect(await isEnabled(a)).toBe(true);
});

test.for(["empty", "another program's", "read-only"])(
  "one of two concurrent drains of the last two instances is rejected if the directory's data is %s",
  async (kind) => {
    const { operator, a, b, change, isEnabled } = await start();
    if (kind === "another program's") await operator.set(directory, "theirs");
    if (kind === "read-only") await operator.setAcl(directory, readAcl);
    const results = await Promise.all([a, b].map((one) => change(one, false).catch((error: unknown) => error)));
    expect([await isEnabled(a), await isEnabled(b)]).toEqual(results.map((result) => result instanceof Error));
    expect(results.filter((result) => result instanceof Error)).toMatchObject([{ code: "BAD_VERSION" }]);
    const warning = kind === "empty" ? undefined : { warning: expect.stringContaining("may not last") };
    expect(results.filter((result) => !(result instanceof Error))).toEqual([warning]);
    if (kind === "another program's") expect((await operator.get(directory)).stat.dataLength).toBe("theirs".length);
  },
);

test("a drain of the last instance is rejected unless the user was warned of that", async () => {
  const { operator, inspection, a, b, change, isEnabled } = await start();
  await change(b, false);
  const { path } = a.instance;
  const instance = instanceOf({ path, ...(await operator.get(path)) });
  const drain = (isLast: boolean) =>
    inspection.change({ do: "set-enabled", path, enabled: false, ...(instance && { shown: { ...instance, isLast } }) });
  await expect(drain(false)).rejects.toMatchObject({ code: "BAD_VERSION" });
  expect(await isEnabled(a)).toBe(true);
  await drain(true);
  expect(await isEnabled(a)).toBe(false);
});

test("a drain whose request was lost checks again if another drain has been applied meanwhile", async () => {
  const { server, operator, a, b, change, isEnabled } = await start();
  const transaction = operator.transaction();
  vi.spyOn(operator, "transaction").mockReturnValueOnce(transaction);
  vi.spyOn(transaction, "commit").mockImplementationOnce(async (options) => {
    await change(b, false);
    server.failNext({ op: "multi", when: "before" });
    return transaction.commit(options);
  });
  await expect(change(a, false)).rejects.toMatchObject({ code: "BAD_VERSION" });
  expect([await isEnabled(a), await isEnabled(b)]).toEqual([true, false]);
});

async function registerAll(client: Client, count: number) {
  const registry = new ServiceRegistry(client);
  return Promise.all(Array.from({ length: count }, (_, index) => registry.register({ ...orders, id: `i${index}` })));
}

const drainAt = (client: Client, path: string) => setEnabled(client, path, false, { mayBeLast: false }, {});
const isDrained = async (client: Client, path: string) => !decodeInstance(path, (await client.get(path)).data).enabled;

test("concurrent drains of one client need at most two transactions each", async () => {
  const client = await (await zookeeperForTest()).open();
  const paths = (await registerAll(client, 40)).slice(20).map(({ instance }) => instance.path);
  // Every commit takes longer than the pause after a conflict, as on a slow network.
  const begin = client.transaction.bind(client);
  let transactions = 0;
  vi.spyOn(client, "transaction").mockImplementation(() => {
    transactions++;
    const transaction = begin();
    const commit = transaction.commit.bind(transaction);
    vi.spyOn(transaction, "commit").mockImplementation((options) => pause(20).then(() => commit(options)));
    return transaction;
  });
  await Promise.all(paths.map((path) => drainAt(client, path)));
  expect(transactions).toBeLessThanOrEqual(2 * paths.length + 1);
  for (const path of paths) expect(await isDrained(client, path)).toBe(true);
});

test("a drain without the permission w succeeds although another instance changes before each commit", async () => {
  const client = await (await zookeeperForTest()).open();
  const [, busy] = await registerAll(client, 3);
  await client.setAcl(directory, readAcl);
  const begin = client.transaction.bind(client);
  let load = 0;
  vi.spyOn(client, "transaction").mockImplementation(() => {
    const transaction = begin();
    const commit = transaction.commit.bind(transaction);
    vi.spyOn(transaction, "commit").mockImplementation(async (options) => {
      await busy?.update({ payload: { load: load++ } });
      return commit(options);
    });
    return transaction;
  });
  expect(await drainAt(client, `${directory}/i0`)).toContain("may not last");
  expect(await isDrained(client, `${directory}/i0`)).toBe(true);
});

test("a drain succeeds with a warning if its record would exceed a hard quota", async () => {
  const client = await (await zookeeperForTest({ enforceQuota: true })).open();
  await registerAll(client, 2);
  const quota = `/zookeeper/quota${directory}`;
  const limits = "count=-1,bytes=-1=;byteHardLimit=1010;countHardLimit=-1";
  await client.create(`${quota}/zookeeper_limits`, limits, { parents: true });
  await client.create(`${quota}/zookeeper_stats`, "count=0,bytes=0");
  const used = Number(
    /bytes=(\d+)/.exec(String(Buffer.from((await client.get(`${quota}/zookeeper_stats`)).data ?? [])))?.[1],
  );
  await client.set(`${quota}/zookeeper_limits`, limits.replace("1010", String(used + 40)));
  expect(await drainAt(client, `${directory}/i0`)).toContain("quota");
  expect(await isDrained(client, `${directory}/i0`)).toBe(true);
});
