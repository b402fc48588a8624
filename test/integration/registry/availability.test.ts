import { randomUUID } from "node:crypto";
import { mkdir, mkdtemp, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Client, connect } from "@quorate/core";
import { SnapshotStore } from "@quorate/core/internal";
import { type DiscoverOptions, type Service, ServiceRegistry } from "@quorate/registry";
import { createDispatcher } from "@quorate/registry/undici";
import { type Dispatcher, request } from "undici";
import { afterEach, beforeEach, describe, expect, inject, onTestFinished, test, vi } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { HttpBackend } from "../../support/network/http-backend.ts";
import { type RefusingPort, refusingPort } from "../../support/network/refusing-port.ts";
import { platformHas } from "../../support/process/platform.ts";

const { members } = inject("zookeeper");
let client: Client;
/** A client that reaches no server. */
let offline: Client;
let refusing: RefusingPort;
let basePath: string;
let directory: string;
let snapshotFile: string;
let registry: ServiceRegistry;
let away: ServiceRegistry;

beforeEach(async () => {
  client = await connect(members[0] as string);
  refusing = await refusingPort();
  offline = await connect(refusing.connectString, { waitForSession: false });
  basePath = `/registry-${randomUUID()}`;
  directory = await mkdtemp(join(tmpdir(), "quorate-registry-"));
  snapshotFile = join(directory, "orders.snapshot");
  registry = new ServiceRegistry(client, { basePath });
  away = new ServiceRegistry(offline, { basePath });
});

afterEach(async () => {
  vi.restoreAllMocks();
  await Promise.all([registry.close(), away.close()]);
  await Promise.all([client.close(), offline.close()]);
  await refusing[Symbol.asyncDispose]();
  await rm(directory, { recursive: true, force: true });
});

function add(id: string, { name = "orders", port = 1 } = {}): Promise<unknown> {
  const entry = JSON.stringify({ name, id, address: "127.0.0.1", port });
  return client.create(`${basePath}/${name}/${id}`, entry, { parents: true, mode: "ephemeral" });
}

const stateOf = ({ source, stale, instances }: Service): string =>
  `${source}${stale ? " stale" : ""}: ${instances
    .map(({ id }) => id)
    .sort()
    .join()}`;

async function saved(...ids: readonly string[]): Promise<void> {
  for (const id of ids) await add(id);
  await (await registry.discover("orders", { snapshotFile })).close();
}

function fromFile(options: DiscoverOptions = {}): Promise<Service> {
  return away.discover("orders", { snapshotFile, snapshotAfterMs: 0, timeoutMs: 20, ...options });
}

describe("discover() with snapshotFile", () => {
  test("starts from the file while no server is reachable, and applies its own filter", async () => {
    await saved("a", "b");
    if (platformHas("POSIX file modes")) expect((await stat(snapshotFile)).mode & 0o777).toBe(0o600);
    const service = await fromFile({ timeoutMs: undefined });
    expect([stateOf(service), service.pick()?.port]).toEqual(["snapshot stale: a,b", 1]);
    const filtered = await fromFile({ snapshotAfterMs: 600_000, filter: ({ id }) => id === "b" });
    expect(stateOf(filtered)).toBe("snapshot stale: b");
    const waiting = service.waitFor({ atLeast: 3 }).catch((error: unknown) => error);
    await offline.close();
    expect(await waiting).toMatchObject({ code: "CLOSED" });
    await service.close();
    expect(stateOf(await registry.discover("orders", { snapshotFile, snapshotAfterMs: 600_000 }))).toBe("server: a,b");
  });

  test("replaces the file's instances when a server responds, and saves later changes", async () => {
    await saved("a", "b");
    await client.delete(`${basePath}/orders/a`);
    await add("c");
    const service = await fromFile();
    offline.setServers(members[0] as string);
    await eventually(() => expect(stateOf(service)).toBe("server: b,c"));
    await add("d");
    await eventually(async () => expect(await readFile(snapshotFile, "utf8")).toContain("orders/d"));
  });

  test.each<[string, (text: string) => string | Buffer]>([
    ["truncated", (text) => text.slice(0, -20)],
    ["empty", () => ""],
    ["modified", (text) => text.replace("orders/a", "orders/x")],
    ["in UTF-16", (text) => Buffer.from(text, "utf16le")],
  ])("ignores and replaces a file that is %s", async (_, spoil) => {
    await saved("a");
    await writeFile(snapshotFile, spoil(await readFile(snapshotFile, "utf8")));
    await expect(fromFile()).rejects.toMatchObject({ code: "TIMEOUT" });
    const service = await registry.discover("orders", { snapshotFile });
    expect(service.snapshotError).toMatchObject({ code: "REGISTRY_SNAPSHOT", file: snapshotFile });
    await service.close();
    expect(stateOf(await fromFile())).toBe("snapshot stale: a");
  });

  test("reads a file with a byte order mark and CRLF line ends, but not for another service", async () => {
    await saved("a");
    await writeFile(snapshotFile, `\uFEFF${(await readFile(snapshotFile, "utf8")).replaceAll("\n", "\r\n")}`);
    expect(stateOf(await fromFile())).toBe("snapshot stale: a");
    const other = away.discover("payments", { snapshotFile, snapshotAfterMs: 0, timeoutMs: 20 });
    await expect(other).rejects.toMatchObject({ code: "TIMEOUT" });
  });

  test("keeps working if the file cannot be written", async () => {
    await mkdir(snapshotFile);
    const service = await registry.discover("orders", { snapshotFile });
    await add("a");
    await service.waitFor();
    await service.close();
    expect(service.snapshotError?.message).toMatch(/cannot be written$/);
  });

  test("writes the file at most once a second, however often the instances change", async () => {
    const save = vi.spyOn(SnapshotStore.prototype, "save");
    const start = performance.now();
    const service = await registry.discover("orders", { snapshotFile });
    for (let index = 0; index < 100; index++) await add(String(index));
    await service.waitFor({ atLeast: 100 });
    await service.close();
    expect(save.mock.calls.length).toBeLessThanOrEqual(3 + (performance.now() - start) / 1_000);
    expect((await fromFile()).instances).toHaveLength(100);
  });

  test("keeps vanished instances in the file during keepLastMs, also across a restart", async () => {
    await Promise.all([add("a"), add("b")]);
    const options = { snapshotFile, snapshotAfterMs: 600_000, keepLastMs: 600_000 };
    const service = await registry.discover("orders", options);
    await client.delete(basePath, { recursive: true });
    await eventually(() => expect(stateOf(service)).toBe("kept stale: a,b"));
    await service.close();
    const restarted = await registry.discover("orders", options);
    expect(stateOf(restarted)).toBe("kept stale: a,b");
    await restarted.close();
    expect(stateOf(await fromFile())).toBe("snapshot stale: a,b");
    const brief = await registry.discover("orders", { ...options, keepLastMs: 1 });
    await eventually(() => expect(stateOf(brief)).toBe("server: "));
    await brief.close();
    expect(stateOf(await fromFile())).toBe("snapshot stale: ");
  });

  test("rejects if its signal aborts before the file is used", async () => {
    await saved("a");
    await expect(fromFile({ signal: AbortSignal.abort() })).rejects.toMatchObject({ code: "ABORTED" });
  });
});

test.each([{ keepLastMs: -1 }, { warmUpMs: Number.NaN }, { snapshotFile: "" }, { snapshotAfterMs: -1 }])(
  "discover() and createDispatcher() reject %o",
  async (options) => {
    const message = `${Object.keys(options)[0]} must be`;
    await expect(registry.discover("orders", options)).rejects.toThrow(message);
    expect(() => createDispatcher(registry, options)).toThrow(message);
  },
);

describe("createDispatcher()", () => {
  async function serving(id: string): Promise<void> {
    const backend = await HttpBackend.listen(id);
    onTestFinished(() => backend.close());
    await add(id, { name: "Orders", port: backend.port });
  }

  const call = async (dispatcher: Dispatcher): Promise<string> =>
    (await request("http://orders.service/", { dispatcher })).body.text();

  test("with snapshotFile routes requests while no server is reachable", async () => {
    await serving("a");
    const first = createDispatcher(registry, { snapshotFile });
    expect(await call(first)).toBe("a");
    await first.close();
    await using second = createDispatcher(away, { snapshotFile, snapshotAfterMs: 0 });
    expect(await call(second)).toBe("a");
  });

  test("with keepLastMs routes requests after the service's znode has vanished", async () => {
    await serving("a");
    await using dispatcher = createDispatcher(registry, { keepLastMs: 600_000 });
    expect(await call(dispatcher)).toBe("a");
    const names = await registry.services();
    await client.delete(basePath, { recursive: true });
    await eventually(() => expect(names.names).toEqual([]));
    // The dispatcher's own list may lag behind by the first request.
    expect([await call(dispatcher), await call(dispatcher)]).toEqual(["a", "a"]);
  });

  test("with warmUpMs sends few requests to a new instance", async () => {
    await serving("old");
    await using dispatcher = createDispatcher(registry, { warmUpMs: 1e9 });
    await call(dispatcher);
    await serving("new");
    await (await registry.discover("Orders")).waitFor({ atLeast: 2 });
    const responses = await Promise.all(Array.from({ length: 40 }, () => call(dispatcher)));
    expect(responses.filter((id) => id === "new").length).toBeLessThan(10);
  });
});
