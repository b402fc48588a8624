import { expect, test } from "vitest";
import { Inspection } from "../../packages/inspector/src/inspection/inspection.ts";
import { Reader } from "../../packages/inspector/test/inspection/support/reader.ts";
import { eventually } from "../support/eventually.ts";
import { ownPath } from "../support/servers/own-path.ts";
import { startCurator } from "./support/java.ts";
import { startKazoo } from "./support/kazoo.ts";
import { usePair } from "./support/pair.ts";
import { describePeer } from "./support/servers.ts";

describePeer("Apache Curator", (server) => {
  const curator = usePair(server, startCurator);

  test("the inspector shows a mutex, a leader and a service, and can request a holder to release", async () => {
    const { a, b } = curator;
    const path = await ownPath(server.client);
    await using inspection = await Inspection.open(server.client, { path, allowChanges: true });
    await using reader = new Reader(inspection);
    await a.call("mutex.makeRevocable", `${path}/lock`);
    await a.call("mutex.acquire", `${path}/lock`, 15_000);
    const waiting = b.call("mutex.acquire", `${path}/lock`, 30_000);
    // The znode of a revocable mutex does not identify its holder.
    const lock = { type: "mutex", holders: [{}], waiting: [{ host: expect.any(String) as string }] };
    await eventually(() => expect(reader.item("lock", `${path}/lock`)).toMatchObject(lock));
    const [holder] = reader.item("lock", `${path}/lock`)?.holders ?? [];
    await inspection.change({ do: "ask-to-hand-over", path: holder?.path ?? "" });
    await eventually(async () => (await a.call("mutex.revocations", `${path}/lock`)) === 1);
    await a.call("mutex.release", `${path}/lock`);
    expect(await waiting).toBe(true);
    await b.call("mutex.release", `${path}/lock`);
    await eventually(() => reader.item("lock", `${path}/lock`) === undefined);

    await a.call("latch.start", `${path}/latch`, "first");
    await a.call("latch.await", `${path}/latch`, 15_000);
    await a.call("discovery.start", `${path}/services`);
    await a.call("discovery.register", `${path}/services`, "orders", "one", "10.0.0.1", 8080, "blue");
    const service = { name: "orders", instances: [{ id: "one", address: "10.0.0.1:8080", enabled: true }] };
    await eventually(() => expect(reader.item("service", `${path}/services/orders`)).toMatchObject(service));
    expect(reader.item("leader", `${path}/latch`)).toMatchObject({ leader: { id: "first" }, standby: [] });
    await a.call("latch.close", `${path}/latch`);
    await a.call("discovery.close", `${path}/services`);
  });
});

describePeer("kazoo", (server) => {
  const kazoo = usePair(server, startKazoo);

  test("the inspector shows a lock, a party and a queue", async () => {
    const { a } = kazoo;
    const path = await ownPath(server.client);
    await using inspection = await Inspection.open(server.client, { path });
    await using reader = new Reader(inspection);
    await a.call("lock.start", `${path}/lock`, "worker");
    await a.call("lock.acquire", `${path}/lock`, 15);
    await a.call("party.join", `${path}/party`, "member");
    for (const value of ["one", "two"]) await a.call("queue.put", `${path}/queue`, value);
    await eventually(() => expect(reader.item("queue", `${path}/queue`)).toMatchObject({ ready: 2 }));
    expect(reader.item("lock", `${path}/lock`)).toMatchObject({ type: "mutex", holders: [{ id: "worker" }] });
    expect(reader.item("group", `${path}/party`)).toMatchObject({ members: [{ id: "member" }] });
    await a.call("lock.release", `${path}/lock`);
    await eventually(() => reader.item("lock", `${path}/lock`) === undefined);
  });
});
