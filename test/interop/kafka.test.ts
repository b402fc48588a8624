import { randomUUID } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { type Client, connect } from "@quorate/core";
import { utf8 } from "@quorate/core/internal";
import { Group } from "@quorate/liveness";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { PortReservation } from "../../packages/testing/src/ensemble/free-ports.ts";
import { called } from "../command/support/quorate.ts";
import { eventually } from "../support/eventually.ts";
import type { Actor, Actors } from "./support/actors.ts";
import { startJavaPeer } from "./support/java.ts";
import { missing } from "./support/peers.ts";

const chroot = "/kafka";
const topics = `${chroot}/brokers/topics`;
/** The replicas of each partition. The first one leads, so each broker leads a partition. */
const partitions = { 0: [1, 2], 1: [2, 1] };
/** An edit that Kafka applies: the controller creates the new partition. */
const morePartitions = { ...partitions, 2: [1, 2] };

const ports = new PortReservation();
/** The running brokers by id. */
const brokers = new Map<number, Actor>();
let home: string;
let java: Actors;
let server: EmbeddedServer;
let client: Client;
let logDirectory: string;

describe.skipIf(missing("Apache Kafka") !== undefined)("Apache Kafka on the embedded server", () => {
  beforeAll(async () => {
    home = await mkdtemp(join(tmpdir(), "quorate-kafka-"));
    await writeFile(join(home, "hosts"), `127.0.0.1 localhost ${hostname()}\n`);
    // Kafka must not query DNS.
    java = await startJavaPeer("kafka", ["-Xmx256m", `-Djdk.net.hosts.file=${home}/hosts`]);
  });

  afterAll(async () => {
    try {
      await java?.[Symbol.asyncDispose]();
    } finally {
      await ports[Symbol.asyncDispose]();
      await rm(home, { recursive: true, force: true });
    }
  });

  beforeEach(async () => {
    logDirectory = await mkdtemp(join(home, "logs-"));
    server = await EmbeddedServer.start();
    client = await connect(server.connectString, { sessionTimeoutMs: 60_000 });
    await startBroker(1);
    await startBroker(2);
    await broker(1).call("topic.create", "orders", JSON.stringify(partitions));
    await waitForReplicas(partitions);
  });

  afterEach(async () => {
    try {
      await Promise.all([...brokers.keys()].map(stopBroker));
    } finally {
      await client?.close();
      await server?.close();
    }
  });

  test("Group.watch() yields left and joined when a broker restarts", async () => {
    const group = new Group(client, `${chroot}/brokers/ids`);
    const events = group.watch();
    expect((await events.next()).value).toMatchObject({ type: "snapshot", members: [{ id: "1" }, { id: "2" }] });
    await stopBroker(1);
    expect((await events.next()).value).toMatchObject({ type: "left", member: { id: "1" } });
    const port = await startBroker(1);
    expect((await events.next()).value).toMatchObject({ type: "joined", member: { id: "1" } });
    await events.return?.();

    const members = await group.members();
    expect(members.map(({ id }) => id)).toEqual(["2", "1"]);
    expect(parse(members[1]?.data)).toMatchObject({ host: "127.0.0.1", port });
  });

  test("check reports no problem in a cluster that has a topic with records", async () => {
    await produce(1, partitions);
    for (const connectString of [server.connectString, `${server.connectString}${chroot}`]) {
      const result = await called(["check", "--json"], { connect: connectString });
      expect(result).toMatchObject({ status: 0, stderr: "" });
      expect(JSON.parse(result.stdout)).toMatchObject({ problems: [] });
    }
  });

  test("the controller fails over and a producer works after config set has edited a topic", async () => {
    await addPartition();
    expect.soft(await client.children(topics)).toEqual(["orders"]);
    const successor = await stopController();
    await produce(successor, morePartitions);
    expect(await read(`${chroot}/controller`)).toMatchObject({ brokerid: successor });
  });

  test("the repair that config set --keep prints for a topic lets the next controller start", async () => {
    const warning = await addPartition("--keep", "5");
    const repair = ["delete", `${topics}/.history`, "--recursive"];
    expect(warning).toContain(`; with Kafka, use 'quorate set', and run: quorate ${repair.join(" ")}`);

    const epoch = await controllerEpoch();
    const successor = await stopController();
    // A failover takes one election. A controller that cannot start resigns, and is elected again.
    await eventually(async () => expect(await controllerEpoch()).toBeGreaterThan(epoch + 3));

    await quorate(...repair);
    await produce(successor, morePartitions);
    expect(await read(`${chroot}/controller`)).toMatchObject({ brokerid: successor });
  });
});

/** Starts a broker with the records that it had before, and returns its port. */
async function startBroker(id: number): Promise<number> {
  const [port = 0] = await ports.take(1);
  const args = [id, port, join(logDirectory, String(id))].map(String);
  brokers.set(id, await java.actor(randomUUID(), `${server.connectString}${chroot}`, ...args));
  return port;
}

function broker(id: number): Actor {
  const actor = brokers.get(id);
  if (actor === undefined) throw new Error(`broker ${id} is not running`);
  return actor;
}

async function stopBroker(id: number): Promise<void> {
  const actor = broker(id);
  brokers.delete(id);
  await actor[Symbol.asyncDispose]();
}

/** Stops the broker that is the controller, and returns the id of the other broker. */
async function stopController(): Promise<number> {
  const { brokerid } = await read<{ brokerid: number }>(`${chroot}/controller`);
  await stopBroker(brokerid);
  return brokerid === 1 ? 2 : 1;
}

function controllerEpoch(): Promise<number> {
  return read(`${chroot}/controller_epoch`);
}

/** Only a replica that is in sync can become the leader of its partition. */
async function waitForReplicas(assignment: object): Promise<void> {
  for (const partition of Object.keys(assignment)) {
    const path = `${topics}/orders/partitions/${partition}/state`;
    await eventually(async () => expect((await read<{ isr: number[] }>(path)).isr).toHaveLength(2));
  }
}

/** Sends the first record of each partition. After a broker has stopped, this needs a controller to elect leaders. */
async function produce(id: number, assignment: object): Promise<void> {
  for (const partition of Object.keys(assignment))
    expect(await broker(id).call("produce", "orders", partition)).toBe(0);
}

/** Edits the topic with `config set`, waits until Kafka has applied the edit, and returns the command's stderr. */
async function addPartition(...flags: readonly string[]): Promise<string> {
  const path = `${topics}/orders`;
  const text = JSON.stringify({ ...(await read<object>(path)), partitions: morePartitions });
  const stderr = await quorate("config", "set", path, text, ...flags);
  await waitForReplicas(morePartitions);
  return stderr;
}

/** Runs a command that must succeed, and returns its stderr. */
async function quorate(...args: readonly string[]): Promise<string> {
  const result = await called(args, { connect: server.connectString });
  expect(result).toMatchObject({ status: 0 });
  return result.stderr;
}

async function read<T>(path: string): Promise<T> {
  return parse((await client.get(path)).data) as T;
}

function parse(data: Uint8Array | null | undefined): unknown {
  return JSON.parse(utf8(data ?? new Uint8Array()));
}
