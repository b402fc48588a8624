import { once } from "node:events";
import { existsSync } from "node:fs";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import type { Client } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { type EmbeddedServer, FaultProxy } from "@quorate/testing";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { Output } from "../../src/cli/output.ts";
import { Call, type Called, call } from "../support/call.ts";

const path = "/services/orders/a";
const register = "register orders --id a --address orders.test";
const registered = `registered ${path}\n`;

let server: EmbeddedServer;
let client: Client;
let directory: string;
let running: Call | undefined;

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  server = zookeeper.server;
  directory = await zookeeper.temporaryDirectory();
  client = await zookeeper.open();
});

afterEach(async () => {
  await stop();
});

function start(line: string, target: { connectString: string } = server, job: string[] = []): Call {
  running = new Call([...line.split(" "), ...job], target);
  return running;
}

async function stop(): Promise<Called | undefined> {
  const last = running;
  running = undefined;
  last?.interrupt("SIGTERM");
  return await last?.result;
}

async function startChecked(statusOf: (request: IncomingMessage) => number, credentials = "") {
  const http = createServer((request, response) => response.writeHead(statusOf(request)).end());
  await once(http.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void http.close());
  const url = `http://${credentials}127.0.0.1:${(http.address() as AddressInfo).port}/`;
  return start(`${register} --health-interval 10ms --health-url ${url}`);
}

async function untilListed(isListed: boolean): Promise<void> {
  await eventually(async () => ((await client.exists(path)) !== undefined) === isListed);
}

async function startProxy(): Promise<FaultProxy> {
  const { hostname, port } = new URL(`zk://${server.connectString}`);
  const proxy = await FaultProxy.listen({ target: { host: hostname, port: Number(port) } });
  onTestFinished(() => proxy.close());
  return proxy;
}

test("register warns once a minute of a flapping check, and reports an absence that lasts", async () => {
  let status = 503;
  const timeouts = vi.spyOn(globalThis, "setTimeout");
  onTestFinished(() => timeouts.mockRestore());
  const command = await startChecked(() => status);
  await command.says("status 503");
  for (status of [200, 503, 200, 503, 200, 503]) await untilListed(status === 200);
  const events = (): string | undefined => command.stderr.match(/status 503|registered|still absent/g)?.join(", ");
  expect(events()).toBe("status 503, registered, status 503, registered");

  // A fake clock would also expire the session.
  for (const [callback, delayMs] of timeouts.mock.calls.slice()) if (delayMs === 60_000) callback();
  expect(command.stderr).toContain(`${path} is still absent (unhealthy)`);
  for (status of [200, 503]) await untilListed(status === 200);
  expect(events()).toMatch(/still absent, registered, status 503$/);
});

test("register sends the user and password of --health-url as basic authentication", async () => {
  const expected = `Basic ${Buffer.from("ann:p@ß%").toString("base64")}`;
  const command = await startChecked(
    ({ headers }) => (headers.authorization === expected ? 200 : 401),
    "ann:p%40%C3%9F%25@",
  );
  await command.says(registered);
  expect(await client.exists(path)).toBeDefined();
  expect(await stop()).toMatchObject({ stderr: registered });
});

test("register opens a new connection for each health check", async () => {
  const sockets: unknown[] = [];
  await startChecked(({ socket }) => {
    sockets.push(socket);
    return 200;
  });
  await eventually(() => sockets.length >= 5);
  expect(new Set(sockets).size).toBe(sockets.length);
});

test.for(["localhost:1/up", "127.0.0.1:1/up", "ann:secret@localhost", "ftp://localhost/up"])(
  "register exits with 125 before it starts its child, and names the missing http:// of %s",
  async (url) => {
    const { status, stderr } = await start(`${register} --health-url ${url} -- node -v`).result;
    expect([status, stderr]).toEqual([125, expect.stringContaining("starts with http://")]);
    expect(stderr).not.toMatch(/registered|secret/);
  },
);

test("register exits with 125 for a wildcard address, and registers nothing", async () => {
  const { status, stderr } = await start("register orders --id a --address 0.0.0.0").result;
  expect({ status, stderr }).toEqual({ status: 125, stderr: expect.stringContaining("address") });
  expect(await client.exists(path)).toBeUndefined();
});

test("register reports a deleted znode, and the denied write that follows", async () => {
  const command = start(register);
  await command.says(registered);
  await client.create("/services/orders/other", "");
  const allButCreate = 27;
  await client.setAcl("/services/orders", [{ perms: allButCreate, id: { scheme: "world", id: "anyone" } }]);
  await client.delete(path);
  await command.says(/another client deleted.*failed to maintain/s);
});

test("register reports that a newer process has taken its id", async () => {
  const command = start(register);
  await command.says(registered);
  await using registry = new ServiceRegistry(client);
  await registry.register({ name: "orders", id: "a", address: "newer.test" });
  await command.says("a newer process has taken over");
});

test("register forwards SIGTERM during an outage before its session ends", async () => {
  skipWithout("POSIX commands");
  const proxy = await startProxy();
  const marker = join(directory, "running");
  // The signal also ends `sleep`, which the shell would report as "Terminated".
  const script = `exec 2>/dev/null; trap 'rm "$0"; exit' TERM; touch "$0"; while :; do sleep 0.05; done`;
  start(`${register} --session-timeout 40s --`, proxy, ["sh", "-c", script, marker]);
  await eventually(() => existsSync(marker));
  proxy.mode = "refuse";
  proxy.cut();
  const stopping = stop();
  // The client would not give up its session within this bound.
  await eventually(() => !existsSync(marker), { boundMs: 20_000 }).finally(() => (proxy.mode = "pass"));
  expect((await stopping)?.stderr).not.toContain("the session was lost");
});

test("services --watch reports the cause and the end of an outage", async () => {
  const log = vi.spyOn(Output.prototype, "log");
  onTestFinished(() => log.mockRestore());
  const proxy = await startProxy();
  const command = start("services orders --watch", proxy);
  await command.says("watching");
  proxy.mode = "refuse";
  proxy.cut();
  await command.says(/warning: failed to connect to \S+: ./);
  proxy.mode = "pass";
  await command.says("warning: connected to");
  expect(log).toHaveBeenCalledWith(expect.stringContaining("connected to"), "outage-ended");
});

test("config watch warns of a deleted configuration, but not of one that does not exist yet", async () => {
  const command = start("config watch /app");
  await command.says("watching");
  await eventually(() => server.stats.watches > 0);
  await client.create("/app", "{}");
  await command.says("version 0");
  await client.delete("/app");
  await command.says("was deleted");
  expect(command.stderr.match(/^warning: .*/gm)).toEqual([expect.stringContaining("was deleted")]);
});

test("queue work reports a dead-lettered item once", async () => {
  await call(["queue", "put", "/jobs", "1"], server);
  const work = "queue work /jobs --max-attempts 1 --retry-after 1ms --until-idle 2s --".split(" ");
  const { stderr } = await call([...work, process.execPath, "-e", "process.exit(1)"], server);
  expect(stderr.match(/^warning: .*/gm)).toEqual([expect.stringContaining("dead-lettered")]);
});

test("locks --watch reports an unreadable znode once", async () => {
  const allButRead = 30;
  await client.create("/hidden/a", "", { parents: true });
  await client.setAcl("/hidden", [{ perms: allButRead, id: { scheme: "world", id: "anyone" } }]);
  const command = start("locks / --watch");
  await command.says("watching");
  expect(command.stderr.match(/^warning: .*/gm)).toEqual([expect.stringContaining("/hidden")]);
});

test("the end of an outage is printed once a minute, even if the durations differ", () => {
  const out = new Output({}, true);
  const warn = vi.spyOn(out, "warn").mockReturnValue();
  out.log("connected to zk1:2181 after 2 s and 1 failed attempt", "outage-ended");
  out.log("connected to zk2:2181 after 4 s and 7 failed attempts", "outage-ended");
  expect(warn).toHaveBeenCalledTimes(1);
});
