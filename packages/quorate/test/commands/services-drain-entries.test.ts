import { Permission } from "@quorate/core";
import * as parts from "@quorate/inspector/parts";
import { decodeInstance } from "@quorate/registry";
import { expect, onTestFinished, test, vi } from "vitest";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { call } from "../support/call.ts";

/** Creates one sequential entry of the service `orders` for each id. */
async function start(ids: readonly string[]) {
  const { server, open } = await zookeeperForTest({ listen: true });
  const client = await open();
  for (const [index, id] of ids.entries()) {
    const entry = JSON.stringify({ name: "orders", id, address: "127.0.0.1", port: 80 + index });
    await client.create(`/services/orders/${id}000000000${index}`, entry, { parents: true });
  }
  const services = (...args: string[]) =>
    call(["services", "orders", ...args], { connectString: server.connectString });
  const enabledIds = async (): Promise<string[]> => {
    const paths = (await client.children("/services/orders")).toSorted().map((name) => `/services/orders/${name}`);
    const instances = await Promise.all(paths.map(async (path) => decodeInstance(path, (await client.get(path)).data)));
    return instances.filter(({ enabled }) => enabled).map(({ id }) => id);
  };
  return { client, services, enabledIds };
}

/** Runs `interfere` just before the command changes an entry. `position` starts at 1. */
function beforeEachChange(interfere: (path: string, position: number) => Promise<void>): void {
  const { setEnabled } = parts;
  let position = 0;
  const spy = vi.spyOn(parts, "setEnabled").mockImplementation(async (client, path, ...others) => {
    position += 1;
    await interfere(path, position);
    return await setEnabled(client, path, ...others);
  });
  onTestFinished(() => spy.mockRestore());
}

test("services --drain and --enable change both entries of an id", async () => {
  const { services, enabledIds } = await start(["a", "a", "b"]);
  expect(await services("--drain", "a")).toMatchObject({ status: 0, stdout: "a is drained\n" });
  expect(await enabledIds()).toEqual(["b"]);
  expect(await services("--enable", "a")).toMatchObject({ status: 0, stdout: "a is enabled\n" });
  expect(await enabledIds()).toEqual(["a", "a", "b"]);
});

test("services --drain needs --force if only the two entries of the id are enabled", async () => {
  const { services, enabledIds } = await start(["a", "a"]);
  expect(await services("--drain", "a")).toMatchObject({ status: 4 });
  expect(await enabledIds()).toEqual(["a", "a"]);
  expect(await services("--drain", "a", "--force")).toMatchObject({ status: 0 });
  expect(await enabledIds()).toEqual([]);
});

test.for([1, 2])("services --drain succeeds if entry %i of two is deleted meanwhile", async (deleted) => {
  const { client, services, enabledIds } = await start(["a", "a", "b"]);
  beforeEachChange(async (path, position) => {
    if (position === deleted) await client.delete(path);
  });
  const { status, stdout } = await services("--drain", "a", "--json");
  expect(status).toBe(0);
  expect(await enabledIds()).toEqual(["b"]);
  const { path } = JSON.parse(stdout) as { path: string };
  expect(await client.get(path)).toMatchObject({ stat: { version: 1 } });
});

test("services --drain exits with status 3 if all entries of the id are deleted meanwhile", async () => {
  const { client, services } = await start(["a", "a", "b"]);
  beforeEachChange((path) => client.delete(path));
  expect(await services("--drain", "a")).toMatchObject({ status: 3, stdout: "" });
});

test("services --drain reports its progress if the write of the second entry is rejected", async () => {
  const { client, services, enabledIds } = await start(["a", "a", "b"]);
  beforeEachChange(async (path, position) => {
    if (position === 2) await client.setAcl(path, [{ perms: Permission.read, id: { scheme: "world", id: "anyone" } }]);
  });
  const { status, stderr } = await services("--drain", "a");
  expect(stderr).toContain("; 1 of 2 entries changed");
  expect(status).toBe(5);
  expect(await enabledIds()).toEqual(["a", "b"]);
});
