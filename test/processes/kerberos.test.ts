import { once } from "node:events";
import { stat } from "node:fs/promises";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { dirname } from "node:path";
import { type Client, connect, creatorAcl, type Logger } from "@quorate/core";
import { type KerberosOptions, kerberos } from "@quorate/kerberos";
import { Mutex } from "@quorate/lock";
import { EmbeddedServer, type ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from "vitest";
import { call } from "../../packages/quorate/test/support/call.ts";
import { hasKerberos } from "../../scripts/environment/kerberos.mjs";
import { eventually } from "../support/eventually.ts";
import { failureOf } from "../support/failures.ts";
import { testLogger } from "../support/logger.ts";
import { refusingPort } from "../support/network/refusing-port.ts";
import { type Environment, KerberosRealm } from "../support/security/kerberos-realm.ts";
import { startEnsemble } from "../support/servers/ensembles.ts";

/** Accepts connections and never responds. */
async function silentKdc(): Promise<Disposable & { readonly port: number; readonly sockets: readonly Socket[] }> {
  const sockets: Socket[] = [];
  const server = createServer((socket) => void sockets.push(socket.on("error", () => {})));
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    sockets,
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

describe.skipIf(!hasKerberos())("Kerberos, with a real KDC and three servers that require SASL", () => {
  let realm: KerberosRealm;
  let ensemble: ZooKeeperEnsemble;
  let logged: string[] = [];

  const record = (message: string, details?: object): void => void logged.push(`${message} ${JSON.stringify(details)}`);
  const logger: Logger = testLogger({ info: record, warn: record, error: record });

  beforeAll(async () => {
    realm = await KerberosRealm.start({
      ann: "",
      bob: "",
      brief: "-maxlife 6sec",
      "other/localhost": "",
      "zookeeper/elsewhere": "",
    });
    ensemble = await startEnsemble({ ...realm.ensembleOptions, config: { maxSessionTimeout: 60_000 } });
  });

  afterEach(() => {
    vi.unstubAllEnvs();
    logged = [];
  });

  afterAll(async () => {
    await ensemble?.close();
    await realm?.[Symbol.asyncDispose]();
  });

  async function useEnvironment(options?: Parameters<KerberosRealm["environment"]>[0]): Promise<Environment> {
    const environment = await realm.environment(options);
    for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value);
    return environment;
  }

  const open = (options: KerberosOptions = {}, connectTimeoutMs = 60_000): Promise<Client> =>
    connect(ensemble.connectString, {
      auth: kerberos({ host: "localhost", ...options }),
      sessionTimeoutMs: 60_000,
      connectTimeoutMs,
      logger,
    });

  async function openAs(user: string): Promise<Client> {
    await useEnvironment({ keytab: user });
    return open({ principal: user });
  }

  function cutConnections(): void {
    for (const { proxy } of ensemble.members) proxy.cut();
  }

  const logEntry = (pattern: RegExp): Promise<string> =>
    eventually(() => {
      expect(logged.join("\n")).toMatch(pattern);
      return "found";
    });

  test("a sasl ACL admits only its principal, and the log names the identity", async () => {
    await using ann = await openAs("ann");
    await using bob = await openAs("bob");
    await ann.create("/own", "mine", { acl: creatorAcl });
    expect((await ann.getAcl("/own")).acl).toEqual([{ perms: 31, id: { scheme: "sasl", id: "ann@QUORATE.TEST" } }]);
    await bob.sync("/", { quorum: true });
    await expect(bob.get("/own")).rejects.toMatchObject({ code: "NO_AUTH" });
    await logEntry(/authenticated .*"identity":"ann@QUORATE.TEST"/);
  });

  test("kerberos() defaults to the cached principal and to the host in the connect string", async () => {
    await realm.kinit("bob", await useEnvironment({ keytab: "ann" }));
    const servers = ensemble.connectString.replaceAll("127.0.0.1", "localhost");
    await using client = await connect(servers, { auth: kerberos(), logger });
    expect(await client.whoAmI()).toContainEqual({ authScheme: "sasl", user: "bob@QUORATE.TEST" });
    await logEntry(/"identity":"bob@QUORATE.TEST"/);
  });

  test("a client with a keytab replaces its expired ticket when it reconnects", async () => {
    const environment = await useEnvironment({ keytab: "brief" });
    await using client = await open({ host: () => "localhost" });
    await realm.ticketExpiry(environment);
    cutConnections();
    expect(await client.whoAmI()).toContainEqual({ authScheme: "sasl", user: "brief@QUORATE.TEST" });
  });

  test("a client without a keytab logs its expired ticket, and resumes its session after kinit", async () => {
    const environment = await useEnvironment();
    await realm.kinit("ann", environment, "12s");
    await using client = await open();
    const { id } = client.session;
    await realm.ticketExpiry(environment);
    // GSSAPI accepts a ticket during the second in which it expires, so the client may reconnect. An attempt in
    // progress is not cut: that would abort it before GSSAPI reports the expiry.
    await eventually(() => {
      if (client.state === "connected") cutConnections();
      expect(logged.join("\n")).toMatch(/authentication failed: .*expired/);
      return true;
    });
    await realm.kinit("ann", environment);
    await client.whenConnected();
    expect(await client.whoAmI()).toContainEqual({ authScheme: "sasl", user: "ann@QUORATE.TEST" });
    expect(client.session.id).toBe(id);
  });

  test("a session resumes on another server if one rejects its ticket, and closes if all do", async () => {
    await useEnvironment({ keytab: "ann" });
    let rejecting = "";
    // A server rejects a ticket for a principal that is not in its keytab.
    await using client = await open({
      host: ({ port }) => (rejecting.includes(`:${port}`) ? "elsewhere" : "localhost"),
    });
    const { id } = client.session;
    rejecting = ensemble.member(1).connectString;
    while (!logged.join().includes("rejected the Kerberos credentials")) {
      cutConnections();
      expect(await client.whoAmI()).toContainEqual({ authScheme: "sasl", user: "ann@QUORATE.TEST" });
    }
    expect(client.session.id).toBe(id);

    rejecting = ensemble.connectString;
    cutConnections();
    expect(await client.closed).toMatchObject({ code: "AUTH_FAILED" });
    await logEntry(/the client has closed permanently/);
  });

  test("a client that cannot authenticate again loses its lock, and another client acquires it", async () => {
    const auth = kerberos({ host: "localhost" });
    await useEnvironment({ keytab: "bob" });
    await using bob = await connect(ensemble.member(1).connectString, { auth: kerberos({ host: "localhost" }) });
    await useEnvironment({ keytab: "ann" });
    await using ann = await connect(ensemble.member(2).connectString, { auth, sessionTimeoutMs: 6000 });
    const lost = await new Mutex(ann, "/abandoned").acquire();
    await useEnvironment();
    ensemble.member(2).proxy.cut();
    await using _lease = await new Mutex(bob, "/abandoned").acquire();
    await eventually(() => lost.signal.aborted);
  });

  test.each([
    ["a principal that the keytab lacks", "ann", { principal: "nobody" }, /nobody cannot get a Kerberos ticket/],
    ["no credentials", "none", {}, /the default principal cannot get a Kerberos ticket/],
    ["a ticket for another service", "ann", { service: "other" }, /rejected the Kerberos credentials/],
  ])("connect() with %s rejects with AUTH_FAILED as the cause", async (_what, keytab, options, message) => {
    await useEnvironment({ keytab });
    const error = await failureOf(open(options));
    expect(error.cause).toMatchObject({ code: "AUTH_FAILED", message: expect.stringMatching(message) });
  });

  test.each<[string, (keytab: string) => string, RegExp]>([
    ["is missing", (keytab) => `${keytab}.old`, /cannot read the keytab .*ann.keytab.old .*ENOENT/],
    ["is missing and has a type", (keytab) => `FILE:${keytab}.old`, /cannot read the keytab .*ENOENT/],
    ["is a directory", dirname, /check the keytab .*quorate-realm/],
    ["has another format", (keytab) => `${dirname(keytab)}/krb5.conf`, /check the keytab .*krb5.conf/],
    ["is not set", () => "", /KRB5_CLIENT_KTNAME names no keytab/],
  ])("connect() rejects with AUTH_FAILED and names a keytab that %s", async (_what, keytabFor, message) => {
    const { KRB5_CLIENT_KTNAME = "" } = await useEnvironment({ keytab: "ann" });
    vi.stubEnv("KRB5_CLIENT_KTNAME", keytabFor(KRB5_CLIENT_KTNAME));
    for (const options of [{}, { principal: "ann" }]) {
      const error = await failureOf(open(options, 10_000));
      expect(error.message).toMatch(message);
      expect(error.cause).toMatchObject({ code: "AUTH_FAILED" });
    }
  });

  test("connect() rejects if the cache has a ticket of another user than the principal", async () => {
    await realm.kinit("bob", await useEnvironment({ keytab: "ann" }));
    const error = await failureOf(open({ principal: "ann" }, 20_000));
    expect(error.message).toMatch(/ann cannot get a Kerberos ticket.*does not match/);
    expect(error.cause).toMatchObject({ code: "AUTH_FAILED" });
  });

  test("connect() names a server principal that the KDC does not know", async () => {
    await useEnvironment({ keytab: "ann" });
    const { message } = await failureOf(open({ host: "unknown" }, 4000));
    expect(message).toMatch(/zookeeper\/unknown.*not found in Kerberos database/);
  });

  test("connect() retries while the KDC is down", async () => {
    await using down = await refusingPort();
    await useEnvironment({ keytab: "ann", kdcPort: down.port });
    const connecting = open({ principal: "ann" });
    await logEntry(/authentication failed: .*Cannot contact any KDC/);
    await useEnvironment({ keytab: "ann" });
    await using client = await connecting;
    expect(await client.whoAmI()).toContainEqual({ authScheme: "sasl", user: "ann@QUORATE.TEST" });
  });

  test("a silent KDC gets one request from eight clients, and libuv's thread pool stays usable", async () => {
    using kdc = await silentKdc();
    await useEnvironment({ keytab: "ann", kdcPort: kdc.port });
    const errors = await Promise.all(Array.from({ length: 8 }, () => failureOf(open({ principal: "ann" }, 3000))));
    expect(errors.map(({ code }) => code)).toEqual(Array(8).fill("CONNECT"));
    await stat(".");
    await eventually(() => kdc.sockets.length > 0);
    expect(kdc.sockets).toHaveLength(1);
  });

  test("a reconnect with a keytab waits for a silent KDC only if the cached ticket is due for a refresh", async () => {
    const environment = await useEnvironment({ keytab: "ann" });
    await using client = await open({ principal: "ann" });
    const { id } = client.session;
    {
      using kdc = await silentKdc();
      vi.stubEnv("KRB5_CONFIG", (await realm.environment({ kdcPort: kdc.port }))["KRB5_CONFIG"]);
      logged = [];
      cutConnections();
      await logEntry(/authenticated/);
      expect(kdc.sockets).toHaveLength(0);

      await realm.makeRefreshDue(environment);
      logged = [];
      cutConnections();
      await eventually(() => kdc.sockets.length > 0);
      expect(logged.join("\n")).not.toMatch(/authenticated/);
    }
    // The KDC now refuses connections, so the refresh fails and the cached ticket is used.
    await logEntry(/authenticated/);
    expect(client.session.id).toBe(id);
  });

  test("connect() with a password says that the server may expect Kerberos", async () => {
    const auth = { scheme: "sasl", username: "ann", password: "top-secret" } as const;
    const { message } = await failureOf(connect(ensemble.connectString, { auth }));
    expect(message).toContain("expects Kerberos instead of a password");
  });

  test("connect() rejects if the server has no SASL", async () => {
    await useEnvironment({ keytab: "ann" });
    await using server = await EmbeddedServer.start();
    const { message } = await failureOf(connect(server.connectString, { auth: kerberos({ host: "localhost" }) }));
    expect(message).toContain("does not offer SASL authentication");
  });

  test("the command authenticates with the --kerberos options, and names a wrong principal", async () => {
    await useEnvironment({ keytab: "ann" });
    const run = (...args: readonly string[]) => call([...args, "--kerberos-host", "localhost"], ensemble);
    expect(await run("ls", "/", "--kerberos-principal", "nobody")).toMatchObject({
      stderr: expect.stringContaining("nobody cannot get a Kerberos ticket"),
    });
    expect(await run("create", "/by-command", "--acl", "creator")).toMatchObject({ status: 0 });
    await eventually(async () => (await run("acl", "/by-command")).stdout.includes("ann@QUORATE.TEST"));
  });

  test("a lock with a sasl ACL stays held when its server is killed", async () => {
    await using client = await openAs("ann");
    await client.create("/locks", "", { acl: creatorAcl });
    await using lease = await new Mutex(client, "/locks").acquire();
    const contenders = await client.children("/locks");
    const last = logged.findLast((line) => line.startsWith("authenticated")) ?? "";
    const member = ensemble.members.find(({ connectString }) => last.includes(`"${connectString}"`));
    logged = [];
    await ensemble.kill(member?.id ?? 0);
    await logEntry(/authenticated/);
    expect(await eventually(() => client.children("/locks"))).toEqual(contenders);
    expect(lease.signal.aborted).toBe(false);
  });
});
