import { ServiceRegistry } from "@quorate/registry";
import { expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { ownPath } from "../support/own-path.ts";
import { startCurator } from "./support/java.ts";
import { usePair } from "./support/pair.ts";
import { describePeer } from "./support/servers.ts";

const payloadClasses = ["Map", "Object", "String", "Void", "ZookeeperInstance"];

describePeer("Apache Curator", (server) => {
  const curator = usePair(server, startCurator);

  test("Java readers of every payload class can read a service that ServiceRegistry registered", async () => {
    const { a } = curator;
    const basePath = `${await ownPath(server.client)}/services`;
    await using registry = new ServiceRegistry(server.client, { basePath });
    const payloads = [undefined, null, {}, { zone: "eu", nested: { list: [1, { a: null }] } }, [1, 2], 5, true];
    for (const [id, payload] of payloads.entries()) await registry.register({ name: "orders", id: `${id}`, payload });
    await a.call("sync", basePath);
    const read = await a.call("readers.read", basePath, "orders");
    const all = payloads.map((_, id) => `${id} null`);
    expect(read).toEqual(Object.fromEntries(payloadClasses.map((name) => [name, all])));
    expect(await a.call("readers.spring", basePath, "orders")).toEqual(payloads.map((_, id) => `${id} 0 {}`));

    await using orders = await registry.discover("orders");
    const inOrder = [...orders.instances].sort((one, other) => one.id.localeCompare(other.id));
    expect(inOrder.map(({ payload }) => payload)).toEqual(payloads.map((payload) => payload ?? undefined));
    expect(inOrder.map(({ port }) => port)).toEqual(payloads.map(() => undefined));
  });

  test("pick() skips an instance while Spring Cloud marks it OUT_OF_SERVICE", async () => {
    const { a } = curator;
    const basePath = `${await ownPath(server.client)}/services`;
    await using registry = new ServiceRegistry(server.client, { basePath });
    await using orders = await registry.discover("orders");
    await a.call("readers.register", basePath, "orders", "jvm", "UP");
    await eventually(() => expect(orders.pick()?.id).toBe("jvm"));
    await a.call("readers.register", basePath, "orders", "jvm", "OUT_OF_SERVICE");
    await eventually(() => expect(orders.instances).toMatchObject([{ id: "jvm", enabled: false }]));
    expect(orders.pick()).toBeUndefined();
    await a.call("readers.register", basePath, "orders", "jvm", "up");
    await eventually(() => expect(orders.pick()?.id).toBe("jvm"));
    await a.call("readers.close", basePath);
  });

  test("with springCloud, Curator builds the URI that Spring's getUri() returns", async () => {
    const { a } = curator;
    const basePath = `${await ownPath(server.client)}/services`;
    await using registry = new ServiceRegistry(server.client, { basePath, springCloud: true });
    await registry.register({ name: "orders", address: "fd00::1", port: 1 });
    await registry.register({ name: "orders", address: "a", port: 1 });
    await registry.register({ name: "orders", address: "b", port: 1, sslPort: 2 });
    await registry.register({ name: "orders", address: "c", sslPort: 2 });
    await a.call("sync", basePath);
    const uris = await a.call("readers.uris", basePath, "orders");
    expect(uris).toEqual(["http://[fd00::1]:1", "http://a:1", "https://b:2", "https://c:2"]);
  });

  test("with springCloud, Spring reads the payload as metadata and skips a drained instance", async () => {
    const { a } = curator;
    const basePath = `${await ownPath(server.client)}/services`;
    await using registry = new ServiceRegistry(server.client, { basePath, springCloud: true });
    const one = await registry.register({ name: "orders", id: "1", port: 1, payload: { zone: "eu", tags: ["a"] } });
    const two = await registry.register({ name: "orders", id: "2", port: 2, sslPort: 3 });
    const called = async (): Promise<unknown> => {
      await a.call("sync", basePath);
      return a.call("readers.spring", basePath, "orders");
    };
    expect(await called()).toEqual(["1 1 {zone=eu}", "2 3 {}"]);
    await one.update({ enabled: false });
    expect(await called()).toEqual(["2 3 {}"]);
    await two.update({ enabled: false });
    expect(await called()).toEqual([]);
    await one.update({ enabled: true });
    expect(await called()).toEqual(["1 1 {zone=eu}"]);
    await using orders = await registry.discover("orders", { filter: { zone: "eu" } });
    await eventually(() => expect(orders.pick()).toMatchObject({ id: "1", payload: { zone: "eu", tags: ["a"] } }));
  });
});
