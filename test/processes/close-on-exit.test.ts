import { type Client, connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { Queue } from "@quorate/sync";
import { EmbeddedServer, FaultProxy, type ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { exitAndTakeOver, longSessions, startHolder } from "../support/process/exiting-holder.ts";
import { type Certificates, makeCertificates } from "../support/security/certificates.ts";
import { faultFree, startEnsemble } from "../support/servers/ensembles.ts";
import { ownPath } from "../support/servers/own-path.ts";

const states = ["requests in flight", "full send buffer"] as const;
const sasl = { scheme: "sasl", username: "ann", password: "top-secret" } as const;

describe("on three real servers", () => {
  let certificates: Certificates;
  let ensemble: ZooKeeperEnsemble;
  let client: Client;

  beforeAll(async () => {
    certificates = await makeCertificates();
    ensemble = await startEnsemble({
      ...faultFree,
      // A session can last 20 ticks.
      tickTimeMs: 10_000,
      tls: { ...certificates.server, ca: certificates.ca, clientAuth: "need" },
      files: {
        "jaas.conf": `Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_ann="top-secret"; };`,
      },
      systemProperties: {
        "java.security.auth.login.config": "${confDir}/jaas.conf",
        "zookeeper.authProvider.sasl": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
        "zookeeper.sessionRequireClientSASLAuth": true,
        "zookeeper.fips-mode": false,
      },
    });
    client = await connect(ensemble.connectString, { auth: sasl });
  });

  afterAll(async () => {
    await client?.close();
    await ensemble?.close();
  });

  describe.each(["TCP", "TLS"])("over %s with enforced SASL", (transport) => {
    test.each([undefined, ...states])("an exit frees the lock (state: %s)", async (state) => {
      const isTls = transport === "TLS";
      const servers = isTls ? ensemble.secureConnectString : ensemble.connectString;
      const options = { auth: sasl, tls: isTls && { ca: certificates.ca, ...certificates.client } };
      const path = await ownPath(client);
      await using holder = await startHolder({ servers, path, options, slowdown: 40, ...(state && { state }) });
      expect(await exitAndTakeOver(holder, client, path)).toMatchObject({ status: 7, stderr: "" });
    });
  });
});

describe("on the embedded server", () => {
  let server: EmbeddedServer;
  let servers: string;
  let client: Client;
  const proxy = (): Promise<FaultProxy> => FaultProxy.listen({ target: { host: "127.0.0.1", port: server.port } });

  beforeAll(async () => {
    server = await EmbeddedServer.start(longSessions);
    servers = server.connectString;
    client = await connect(servers);
  });

  afterAll(async () => {
    await client?.close();
    await server?.close();
  });

  test.each([
    ["exit", 7],
    ["throw", 1],
    ["reject", 1],
  ] as const)("the ending %s aborts the lease, frees the lock and keeps status %i", async (ending, status) => {
    const path = await ownPath(client);
    await using holder = await startHolder({ servers, path, ending });
    const result = await exitAndTakeOver(holder, client, path);
    expect(result).toMatchObject({ status, stdout: `holding\nlost ${path}\n` });
    expect(result.stderr.includes("the crash")).toBe(ending !== "exit");
  });

  test.each([
    ["during close()", { ending: "close and exit" }],
    ["of a worker thread", { inThread: true }],
  ] as const)("an exit %s frees the lock", async (_, scenario) => {
    const path = await ownPath(client);
    await using holder = await startHolder({ servers, path, ...scenario });
    expect((await exitAndTakeOver(holder, client, path)).status).toBe(7);
  });

  test.each([
    ["exit", { added: "earlier" }, 7],
    ["exit", { added: "just before the exit" }, 7],
    ["throw", { added: "just before the exit" }, 1],
    ["exit", { added: "earlier", ending: "throw" }, 7],
    ["throw", { added: "earlier", ending: "throw" }, 1],
    ["exit", { added: "earlier", ending: "exit" }, 9],
    ["reject", { added: "earlier", ending: "exit" }, 9],
    ["exit", { added: "earlier", emitReset: "after" }, 7],
    ["exit", { added: "just before the exit", emitReset: "before" }, 7],
    ["exit", { added: "earlier", replacesEmit: true }, 7],
    ["throw", { added: "earlier", replacesEmit: true }, 1],
  ] as const)("the ending %s frees two clients' locks after the exit listener %j", async (ending, listener, status) => {
    const path = await ownPath(client);
    await using holder = await startHolder({ servers, path, ending, listener, clients: 2 });
    expect(await exitAndTakeOver(holder, client, path)).toMatchObject({
      status,
      stdout: `holding\nlistener with the lock\nlost ${path}\nlost ${path}-1\n`,
    });
    expect(await client.children(`${path}-1`).catch(() => [])).toEqual([]);
  });

  test("an exit frees two clients' locks if their abort listeners call process.exit()", async () => {
    const path = await ownPath(client);
    await using holder = await startHolder({ servers, path, exitsOnAbort: true, clients: 2 });
    expect(await exitAndTakeOver(holder, client, path)).toMatchObject({ status: 9, stderr: "" });
    expect(await client.children(`${path}-1`).catch(() => [])).toEqual([]);
  });

  test("an exit leaves the session open without closeOnExit", async () => {
    const path = await ownPath(client);
    await using holder = await startHolder({ servers, path, options: { closeOnExit: false } });
    holder.type("\n");
    expect((await holder.result).stdout).toBe("holding\n");
    expect(await client.children(path)).toHaveLength(1);
  });

  test("an exit frees the locks of 20 clients", async () => {
    const path = await ownPath(client);
    await using holder = await startHolder({ servers, path, clients: 20 });
    expect((await exitAndTakeOver(holder, client, path)).stderr).toBe("");
    for (let index = 1; index < 20; index++) {
      await (await new Mutex(client, `${path}-${index}`).acquire({ timeoutMs: 30_000 })).release();
    }
  });

  test("an exit frees the lock while the client is reconnecting", async () => {
    await using route = await proxy();
    const path = await ownPath(client);
    await using holder = await startHolder({ servers: route.connectString, path, state: "reconnecting" });
    holder.type("\n");
    await holder.waitForOutput("exiting");
    route.cut();
    expect((await exitAndTakeOver(holder, client, path)).status).toBe(7);
  });

  test("an exit frees the lock through another server if the connected one is unresponsive", async () => {
    await using first = await proxy();
    await using second = await proxy();
    second.mode = "blackhole";
    const path = await ownPath(client);
    await using holder = await startHolder({ servers: `${first.connectString},${second.connectString}`, path });
    first.mode = "blackhole";
    second.mode = "pass";
    expect((await exitAndTakeOver(holder, client, path)).status).toBe(7);
  });

  test("an exit aborts the lease, warns and keeps its status if no server responds", async () => {
    await using route = await proxy();
    const path = await ownPath(client);
    await using holder = await startHolder({ servers: route.connectString, path, slowdown: 1 });
    route.mode = "blackhole";
    holder.type("\n");
    expect(await holder.result).toEqual({
      status: 7,
      stdout: `holding\nlost ${path}\n`,
      stderr: expect.stringMatching(/^quorate warning: closeOnExit could not confirm .*no server responded in time/),
    });
  });

  test("lockDelayMs delays the next holder after an exit", async () => {
    const path = await ownPath(client);
    const lockDelayMs = 600_000;
    await using holder = await startHolder({ servers, path, lockDelayMs });
    await exitAndTakeOver(holder, client, path);
    await expect(new Mutex(client, path, { lockDelayMs }).acquire({ timeoutMs: 300 })).rejects.toMatchObject({
      code: "TIMEOUT",
    });
  });

  test("an exit costs a claimed item an attempt", async () => {
    const path = await ownPath(client);
    const queue = new Queue<string>(client, `${path}-queue`);
    await queue.put("job");
    await using holder = await startHolder({ servers, path, queue: `${path}-queue` });
    await exitAndTakeOver(holder, client, path);
    expect((await queue.take()).attempts).toBe(2);
  });
});

test("an exit frees the lock on ClickHouse Keeper with requests in flight", async () => {
  await using server = await EmbeddedServer.start({ ...longSessions, keeper: true });
  await using client = await connect(server.connectString);
  await using holder = await startHolder({ servers: server.connectString, path: "/lock", state: "requests in flight" });
  expect((await exitAndTakeOver(holder, client, "/lock")).status).toBe(7);
});
