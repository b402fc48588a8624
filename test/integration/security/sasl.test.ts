import { AuthFailedError, type Client, ConnectError, connect, creatorAcl, NoAuthError } from "@quorate/core";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import { failureOf, loggedText } from "../../support/failures.ts";
import { startEnsemble } from "../../support/servers/ensembles.ts";
import { ownPath } from "../../support/servers/own-path.ts";

const passwords = {
  ann: "top-secret-ann",
  bob: 'top-secret "quoted", comma=',
  zoë: "top-secret-schlüssel",
  wei: "top-secret-密码",
} as const;

const as = (username: keyof typeof passwords) => ({ scheme: "sasl", username, password: passwords[username] }) as const;

const jaas = `Server {
  org.apache.zookeeper.server.auth.DigestLoginModule required
  ${Object.entries(passwords)
    .map(([user, password]) => `user_${user}=${JSON.stringify(password)}`)
    .join("\n  ")};
};
`;

let ensemble: ZooKeeperEnsemble;

beforeAll(async () => {
  ensemble = await startEnsemble({
    nodes: 1,
    files: { "jaas.conf": jaas },
    systemProperties: {
      "java.security.auth.login.config": "${confDir}/jaas.conf",
      "zookeeper.authProvider.sasl": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
      "zookeeper.sessionRequireClientSASLAuth": true,
      // Since 3.9.4, FIPS mode is on by default and rejects DIGEST-MD5.
      "zookeeper.fips-mode": false,
    },
  });
});

afterAll(async () => {
  await ensemble?.close();
});

const identities = async (client: Client): Promise<readonly string[]> =>
  (await client.whoAmI()).filter(({ authScheme }) => authScheme !== "ip").map(({ user }) => user);

describe("SASL DIGEST-MD5", () => {
  test.each(Object.keys(passwords) as (keyof typeof passwords)[])(
    "authenticates %s with the correct password",
    async (user) => {
      await using client = await connect(ensemble.connectString, { auth: as(user) });
      expect(await client.whoAmI()).toContainEqual({ authScheme: "sasl", user });
    },
  );

  test("creatorAcl denies access to other users", async () => {
    await using ann = await connect(ensemble.connectString, { auth: as("ann") });
    await using bob = await connect(ensemble.connectString, { auth: as("bob") });
    const path = `${await ownPath(ann)}/own`;
    await ann.create(path, "mine", { acl: creatorAcl });
    expect((await ann.getAcl(path)).acl).toEqual([{ perms: 31, id: { scheme: "sasl", id: "ann" } }]);
    expect(await failureOf(bob.get(path))).toBeInstanceOf(NoAuthError);
    await ann.setAcl(path, [...creatorAcl, { perms: 1, id: { scheme: "sasl", id: "bob" } }]);
    expect((await bob.get(path)).stat.dataLength).toBe(4);
  });

  test("combines with digest credentials and authenticates again on every reconnect", async () => {
    await using client = await connect(ensemble.connectString, {
      auth: [as("ann"), { scheme: "digest", username: "carl", password: "top-secret-carl" }],
    });
    const { id } = client.session;
    expect([...(await identities(client))].sort()).toEqual(["ann", "carl"]);
    for (let round = 0; round < 3; round++) {
      expect(ensemble.members[0]?.proxy.cut()).toBe(1);
      expect([...(await identities(client))].sort()).toEqual(["ann", "carl"]);
    }
    expect(client.session.id).toBe(id);
  });

  test.each([
    ["a wrong password", { ...as("ann"), password: "top-secret-guess" }],
    ["another user's password", { ...as("ann"), password: passwords.bob }],
    // Use a password that no user has: ZooKeeper checks an unknown user's password against that of the last user who
    // logged in.
    ["an unknown user", { ...as("ann"), username: "nobody", password: "top-secret-guess" }],
  ])("connect() with %s rejects without retrying or revealing the password", async (_what, auth) => {
    const error = await failureOf(connect(ensemble.connectString, { auth, connectTimeoutMs: 50_000 }));
    expect(error).toBeInstanceOf(ConnectError);
    expect(error.cause).toBeInstanceOf(AuthFailedError);
    expect(error.cause).toMatchObject({ code: "AUTH_FAILED", op: "sasl" });
    expect(error.message).toContain("authentication failed");
    expect(loggedText(error)).not.toContain("top-secret");
  });

  test("a client without SASL closes on its first request if the server requires SASL", async () => {
    await using client = await connect(ensemble.connectString);
    const error = await failureOf(client.children("/"));
    expect(error).toBeInstanceOf(AuthFailedError);
    expect(error.message).toContain("sessionRequireClientSASLAuth");
    expect(await client.closed).toMatchObject({ code: "SESSION_CLOSED_REQUIRE_SASL_AUTH" });
  });

  test("an idle client without SASL closes on its first ping instead of reconnecting forever", async () => {
    await using client = await connect(ensemble.connectString, { sessionTimeoutMs: 2_000 });
    expect(await client.closed).toMatchObject({ code: "SESSION_CLOSED_REQUIRE_SASL_AUTH" });
    expect(client.failedAttempts).toEqual([]);
  });
});

test("connect() with SASL rejects without retrying if the servers do not offer it", async () => {
  const { connectString } = inject("zookeeper");
  const error = await failureOf(connect(connectString, { auth: as("ann"), connectTimeoutMs: 50_000 }));
  expect(error).toBeInstanceOf(ConnectError);
  expect(error.cause).toBeInstanceOf(AuthFailedError);
  expect(loggedText(error)).toContain("does not offer SASL authentication");
  expect(loggedText(error)).not.toContain("top-secret");
});
