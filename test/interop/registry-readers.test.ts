import { ServiceRegistry } from "@quorate/registry";
import { expect, test } from "vitest";
import { ownPath } from "../support/servers/own-path.ts";
import { startCurator } from "./support/java.ts";
import { usePair } from "./support/pair.ts";
import { describePeer } from "./support/servers.ts";

const payloadClasses = ["Map", "Object", "String", "Void"];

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

    await using orders = await registry.discover("orders");
    const inOrder = [...orders.instances].sort((one, other) => one.id.localeCompare(other.id));
    expect(inOrder.map(({ payload }) => payload)).toEqual(payloads.map((payload) => payload ?? undefined));
    expect(inOrder.map(({ port }) => port)).toEqual(payloads.map(() => undefined));
  });
});
