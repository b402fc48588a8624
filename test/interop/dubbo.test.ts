import { execFile } from "node:child_process";
import { cp, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { type Client, connect } from "@quorate/core";
import { nodeName } from "@quorate/core/internal";
import { DubboRegistry } from "@quorate/registry/dubbo";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { PeerProcess } from "./support/peer-process.ts";

const name = "demo.Greeter";
const providers = `/dubbo/${name}/providers`;
let directory: string;
let server: EmbeddedServer;
let client: Client;
let dubbo: DubboRegistry;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "quorate-dubbo-"));
  await cp(join(import.meta.dirname, "dubbo"), directory, { recursive: true });
  await promisify(execFile)("npm", ["ci", "--ignore-scripts", "--prefer-offline", "--no-audit"], { cwd: directory });
}, 600_000);

afterAll(() => rm(directory, { recursive: true, force: true }));

beforeEach(async () => {
  server = await EmbeddedServer.start();
  client = await connect(server.connectString);
  dubbo = new DubboRegistry(client, { group: "blue", version: "1.0.0" });
});

afterEach(async () => {
  await dubbo.close();
  await client.close();
  await server.close();
});

interface Peer extends AsyncDisposable {
  ask(command: "provide" | "callByApache" | "callByDubbo2", argument: unknown): Promise<string>;
}

function startPeer(): Peer {
  const child = new PeerProcess(process.execPath, [join(directory, "peer.cjs")]);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return {
    async ask(command, argument) {
      child.stdin.write(`${JSON.stringify([command, argument])}\n`);
      for (let line = await lines.next(); line.done !== true; line = await lines.next()) {
        if (line.value.startsWith("result ")) return JSON.parse(line.value.slice("result ".length)) as string;
      }
      throw new Error(`the peer exited: ${child.errors}`);
    },
    [Symbol.asyncDispose]: () => child[Symbol.asyncDispose](),
  };
}

/** Starts Apache's provider, and registers its port with `register()`. */
async function register(peer: Peer, label: string) {
  const { port } = new URL(await peer.ask("provide", label));
  return dubbo.register({ name, address: "127.0.0.1", port: Number(port), methods: ["hello"] });
}

/** Expires the session that owns the znode, and resolves when the znode exists again. */
async function expireOwnerOf(path: string): Promise<void> {
  const { ephemeralOwner } = await eventually(async () => (await client.exists(path)) ?? undefined);
  server.expireSession(ephemeralOwner);
  await eventually(async () => ((await client.exists(path))?.ephemeralOwner ?? ephemeralOwner) !== ephemeralOwner);
}

test("discover() reads the URL of Apache's provider", async () => {
  await using peer = startPeer();
  const url = await peer.ask("provide", "first");
  await client.create(`${providers}/${encodeURIComponent(url)}`, null, { parents: true });
  expect((await dubbo.discover(name)).pick()).toMatchObject({
    address: "127.0.0.1",
    port: Number(new URL(url).port),
    payload: { protocol: "dubbo", group: "blue", version: "1.0.0", weight: 100 },
  });
});

test("Apache's consumer calls the providers that discover() lists, also a new one after the session expires", async () => {
  await using peer = startPeer();
  const service = await dubbo.discover(name);
  const call = async (path: string): Promise<string> => {
    await eventually(() => service.instances.map((instance) => instance.path).join() === path);
    const urls = service.instances.map((instance) => decodeURIComponent(nodeName(instance.path)));
    return peer.ask("callByApache", urls);
  };
  const first = await register(peer, "first");
  expect(await call(first.instance.path)).toBe("first: hi");
  await expireOwnerOf(first.instance.path);
  expect(await call(first.instance.path)).toBe("first: hi");
  const second = await register(peer, "second");
  await first.close();
  // The consumer connects to a new provider in the background.
  await eventually(async () => (await call(second.instance.path)) === "second: hi");
});

test("dubbo2.js finds and calls a provider of register(), also after the provider's session expires", async () => {
  await using peer = startPeer();
  const call = async (): Promise<string> => {
    await using consumer = startPeer();
    return await consumer.ask("callByDubbo2", server.connectString);
  };
  const { instance } = await register(peer, "first");
  expect(await call()).toBe("first: hi");
  await expireOwnerOf(instance.path);
  expect(await call()).toBe("first: hi");
});
