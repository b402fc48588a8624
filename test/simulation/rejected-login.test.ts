import { type Client, connect, type SaslMechanism } from "@quorate/core";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import { testLogger } from "../support/logger.ts";

interface Scene {
  readonly world: World;
  readonly open: () => Promise<Client>;
  /** The hosts that reject the login. */
  readonly rejecting: Set<string>;
  readonly hosts: readonly string[];
  readonly rejections: readonly string[];
  readonly errors: readonly string[];
}

function play(scenario: (scene: Scene) => Promise<void>): Promise<unknown> {
  return simulate({ runs: 10 }, async (world) => {
    const ensemble = world.ensemble({ saslUsers: { service: "pw" } });
    const rejecting = new Set<string>();
    const rejections: string[] = [];
    const errors: string[] = [];
    const mechanism: SaslMechanism = {
      name: "TEST",
      start: async ({ server: { host } }) => ({
        identity: "service",
        async run(exchange) {
          if (!rejecting.has(host)) return;
          rejections.push(host);
          await exchange(new Uint8Array());
          await exchange(Buffer.from("wrong"));
        },
      }),
    };
    const error = (message: string, details?: { error?: unknown }): void =>
      void errors.push(`${message}: ${String(details?.error)}`);
    const logger = testLogger({ error });
    const open = (): Promise<Client> =>
      connect(ensemble.connectString, { auth: { scheme: "sasl", mechanism }, logger, sessionTimeoutMs: 30_000 });
    const hosts = ensemble.connectString.split(",").map((server) => server.replace(/:.*/, ""));
    await scenario({ world, open, rejecting, hosts, rejections, errors });
  });
}

/** Drops the client's connection, wherever it is. */
function reconnect(client: Client, hosts: readonly string[]): void {
  client.setServers("unlisted");
  client.setServers(hosts);
}

test("a session resumes on the only server that accepts its login", () =>
  play(async ({ world, open, rejecting, hosts, rejections }) => {
    await using client = await open();
    const { session } = client;
    for (const host of hosts.slice(1)) rejecting.add(host);
    while (rejections.length < 10) {
      reconnect(client, hosts);
      await world.run("3s");
      expect(session.connected).toBe(true);
    }
  }));

test("a session resumes after a rejected login and an outage of all servers", () =>
  play(async ({ world, open, rejecting, hosts, rejections }) => {
    await using client = await open();
    const { session } = client;
    const [wrong = ""] = hosts;
    rejecting.add(wrong);
    reconnect(client, [wrong, "unlisted"]);
    while (rejections.length < 2) await world.run(10);
    client.setServers("unlisted");
    await world.run("6s");
    client.setServers(hosts);
    await world.run("3s");
    expect(session.connected).toBe(true);
  }));

test("a client closes and logs the cause when each server has rejected its login once", () =>
  play(async ({ open, rejecting, hosts, rejections, errors }) => {
    const client = await open();
    for (const host of hosts) rejecting.add(host);
    reconnect(client, hosts);
    expect(await client.closed).toMatchObject({ code: "AUTH_FAILED" });
    expect(rejections.toSorted()).toEqual(hosts);
    expect(errors).toEqual([expect.stringMatching(/closed permanently: .*rejected the TEST credentials/)]);
  }));

test("a client whose login is rejected stops waiting for an unreachable server within 10 s", () =>
  play(async ({ world, open, rejecting, hosts }) => {
    const client = await open();
    for (const host of hosts) rejecting.add(host);
    reconnect(client, [...hosts, "unlisted"]);
    await world.run("1s");
    expect(client.state).toBe("suspended");
    await world.run("9s");
    expect(client.state).toBe("closed");
  }));

test("connect() rejects after the first rejected login, and logs no error", () =>
  play(async ({ open, rejecting, hosts, rejections, errors }) => {
    for (const host of hosts) rejecting.add(host);
    await expect(open()).rejects.toMatchObject({ cause: { code: "AUTH_FAILED" } });
    expect(rejections).toHaveLength(1);
    expect(errors).toEqual([]);
  }));

describe("with a password", () => {
  function start(world: World, members: number) {
    const saslUsers = { service: "pw" };
    const { connectString } = world.ensemble({ members, saslUsers });
    const warnings: string[] = [];
    const logger = testLogger({ warn: (line: string) => void warnings.push(line) });
    const auth = { scheme: "sasl", username: "service", password: "pw" } as const;
    return {
      saslUsers,
      servers: connectString.split(","),
      open: (list = connectString) => connect(list, { auth, logger, sessionTimeoutMs: 30_000 }),
      rejections: () => warnings.filter((line) => line.includes("authentication failed")),
    };
  }

  test("a client warns once of each of seven servers that reject its login repeatedly", () =>
    simulate({ runs: 3 }, async (world) => {
      const { saslUsers, servers, open, rejections } = start(world, 7);
      const client = await open();
      saslUsers.service = "new";
      reconnect(client, [...servers, "unlisted"]);
      await client.closed;
      expect(rejections().toSorted()).toEqual(servers.map((server) => expect.stringContaining(server)));
    }));

  test("a client warns once a minute of a server that rejects its login at every reconnect", () =>
    simulate({ runs: 3 }, async (world) => {
      const { saslUsers, servers, open, rejections } = start(world, 3);
      await using client = await open();
      const counts: number[] = [];
      for (let round = 0; round < 4; round++) {
        saslUsers.service = "new";
        reconnect(client, [servers[0] as string, "unlisted"]);
        await world.run("1s");
        saslUsers.service = "pw";
        await world.run("24s");
        counts.push(rejections().length);
      }
      expect(counts).toEqual([1, 1, 1, 2]);
    }));

  test("connect() logs the server that rejected its login", () =>
    simulate({ runs: 1 }, async (world) => {
      const { saslUsers, servers, open, rejections } = start(world, 3);
      saslUsers.service = "new";
      await expect(open(servers[1])).rejects.toMatchObject({ cause: { code: "AUTH_FAILED" } });
      expect(rejections()).toEqual([expect.stringMatching(`^${servers[1]} rejected the login: `)]);
    }));
});
