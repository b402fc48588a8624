import { connect } from "@quorate/core";
import { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, afterEach, beforeAll, describe, expect, inject, test } from "vitest";
import { type Certificates, makeCertificates } from "../support/security/certificates.ts";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { providersHere } from "../support/servers/providers.ts";

test("the shared ensemble has three serving members, each with a proxy", async () => {
  const { connectString, members } = inject("zookeeper");
  expect(members).toHaveLength(3);
  expect(connectString).toBe(members.join(","));
  await using client = await connect(connectString);
  expect(await client.exists("/zookeeper")).toBeDefined();
});

test("start() rejects invalid options and an aborted signal before it starts anything", async () => {
  await expect(ZooKeeperEnsemble.start({ nodes: 0 })).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  await expect(ZooKeeperEnsemble.start({ signal: AbortSignal.abort() })).rejects.toMatchObject({ code: "ABORTED" });
});

const providers = await providersHere();

async function modesOf(ensemble: ZooKeeperEnsemble): Promise<readonly string[]> {
  return (await ensemble.status()).map(({ mode }) => mode);
}

describe.each(providers)("one node, provider %s", (provider) => {
  let ensemble: ZooKeeperEnsemble;
  let certificates: Certificates;

  beforeAll(async () => {
    certificates = await makeCertificates();
    const { ca, server } = certificates;
    ensemble = await startEnsemble({
      provider,
      nodes: 1,
      tickTimeMs: 250,
      config: { maxClientCnxns: 7 },
      systemProperties: { "zookeeper.extendedTypesEnabled": true },
      tls: { ...server, ca, clientAuth: "need" },
    });
  });

  afterAll(() => ensemble?.close());

  test("runs in standalone mode, also after a restart", async () => {
    expect(await modesOf(ensemble)).toEqual(["standalone"]);
    expect((await ensemble.leader())?.id).toBe(1);
    await ensemble.restart(1);
    await ensemble.ready();
    expect(await modesOf(ensemble)).toEqual(["standalone"]);
  });

  test("settings and system properties reach the servers", async () => {
    const config = await ensemble.fourLetter(1, "conf");
    expect(config).toContain("tickTime=250\n");
    expect(config).toContain("maxClientCnxns=7\n");
    await using client = await connect(ensemble.connectString);
    // A server without the property would reject this.
    await client.create("/short-lived", null, { ttlMs: 60_000 });
  });

  test("the TLS port accepts only clients with a certificate, and the plain port stays open", async () => {
    const { ca, client } = certificates;
    await using secure = await connect(ensemble.secureConnectString, { tls: { ca, ...client } });
    await secure.create("/over-tls");
    // The traffic went through the TLS proxy, which cannot parse it. A slow response can make the client open a second
    // connection.
    const { connections, requests } = ensemble.member(1).secureProxy?.stats() ?? {};
    expect(connections).toBeGreaterThan(0);
    expect(requests).toBe(0);
    await using plain = await connect(ensemble.connectString);
    expect(await plain.exists("/over-tls")).toBeDefined();
    const intruder = connect(ensemble.secureConnectString, { tls: { ca }, connectTimeoutMs: 2000 });
    await expect(intruder).rejects.toMatchObject({ code: "CONNECT" });
  });
});

describe.each(providers)("several members, provider %s", (provider) => {
  let ensemble: ZooKeeperEnsemble | undefined;

  afterEach(async () => {
    await ensemble?.close();
    ensemble = undefined;
  });

  test("an observer serves clients and rejoins after a kill", async () => {
    ensemble = await startEnsemble({ provider, nodes: 1, observers: 1 });
    expect(await modesOf(ensemble)).toEqual(["leader", "observer"]);
    expect(ensemble.members.map(({ role }) => role)).toEqual(["participant", "observer"]);
    await using client = await connect(ensemble.member(2).connectString);
    await client.create("/by-observer");
    await ensemble.kill(2);
    expect(await modesOf(ensemble)).toEqual(["leader", "stopped"]);
    await ensemble.start(2);
    await ensemble.ready();
    expect(await modesOf(ensemble)).toEqual(["leader", "observer"]);
  });

  test("with reconfigEnabled the members publish their addresses, and only the docker provider supports partition()", async () => {
    ensemble = await startEnsemble({ provider, nodes: 2, config: { reconfigEnabled: true } });
    expect([...(await modesOf(ensemble))].sort()).toEqual(["follower", "leader"]);
    await using client = await connect(ensemble.connectString);
    const { data } = await client.get("/zookeeper/config");
    expect(Buffer.from(data ?? []).toString()).toMatch(/^server\.2=(zk2|127\.0\.0\.1):/m);
    const partition = ensemble.partition([1]);
    if (provider === "process") await expect(partition).rejects.toMatchObject({ code: "UNSUPPORTED" });
    else await partition;
  });
});
