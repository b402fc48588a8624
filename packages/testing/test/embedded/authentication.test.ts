import {
  type Client,
  type ConnectOptions,
  connect,
  creatorAcl,
  digestAcl,
  InvalidAclError,
  NoAuthError,
  Permission,
} from "@quorate/core";
import { OpCode } from "@quorate/protocol";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { digestOf } from "../../src/embedded/acl/schemes.ts";
import { EmbeddedServer, type EmbeddedServerOptions } from "../../src/index.ts";
import { RawSession } from "./support/raw-session.ts";

let server: EmbeddedServer;
const clients: Client[] = [];

async function start(options: EmbeddedServerOptions = {}): Promise<void> {
  server = await EmbeddedServer.start(options);
}

async function as(auth?: ConnectOptions["auth"]): Promise<Client> {
  const client = await connect(server.connectString, auth === undefined ? {} : { auth });
  clients.push(client);
  return client;
}

afterEach(async () => {
  await Promise.all(clients.splice(0).map((client) => client.close()));
  await server.close();
});

const alice = { scheme: "digest", credential: "alice:secret" } as const;
const bob = { scheme: "digest", credential: "bob:secret" } as const;

it("digest ACLs use the server's digestAlgorithm", async () => {
  await start({ digestAlgorithm: "SHA-256" });
  const owner = await as(alice);
  await owner.create("/sha-256", "x", { acl: [digestAcl("alice", "secret", undefined, { algorithm: "SHA-256" })] });
  expect((await owner.get("/sha-256")).stat.version).toBe(0);
  await owner.create("/sha-1", "x", { acl: [digestAcl("alice", "secret")] });
  await expect(owner.get("/sha-1")).rejects.toBeInstanceOf(NoAuthError);
});

describe("ACL enforcement", () => {
  beforeEach(() => start({ superDigest: digestOf("super:admin") }));

  it("each identity gets only the permissions of its own entry", async () => {
    const [owner, other] = [await as(alice), await as(bob)];
    const acl = [digestAcl("alice", "secret"), digestAcl("bob", "secret", Permission.read)];
    await owner.create("/a", "x", { acl });
    expect((await other.get("/a")).stat.version).toBe(0);
    await expect(other.set("/a", "y")).rejects.toBeInstanceOf(NoAuthError);
    await expect(other.create("/a/b")).rejects.toBeInstanceOf(NoAuthError);
    await owner.create("/a/b", "", { acl });
    await expect(other.delete("/a/b")).rejects.toBeInstanceOf(NoAuthError);
    await expect(other.transaction().delete("/a/b").commit()).rejects.toBeInstanceOf(NoAuthError);
    await expect((await as()).get("/a")).rejects.toBeInstanceOf(NoAuthError);
    // From 3.8.4 and 3.9.2 on, exists() requires read permission.
    await expect((await as()).exists("/a")).rejects.toBeInstanceOf(NoAuthError);
  });

  it("creatorAcl expands to every identity of the creator, and getAcl() hides digests without admin permission", async () => {
    const owner = await as([alice, bob]);
    await owner.create("/mine", "", { acl: creatorAcl });
    expect((await owner.getAcl("/mine")).acl.map(({ id }) => id.id).sort()).toEqual([
      digestOf("alice:secret"),
      digestOf("bob:secret"),
    ]);
    await owner.create("/shown", "", {
      acl: [digestAcl("alice", "secret"), { perms: 1, id: { scheme: "world", id: "anyone" } }],
    });
    expect((await (await as()).getAcl("/shown")).acl[0]?.id).toEqual({ scheme: "digest", id: "alice:x" });
    await expect((await as()).create("/nobody", "", { acl: creatorAcl })).rejects.toBeInstanceOf(InvalidAclError);
  });

  it("the superuser bypasses ACLs", async () => {
    await (await as(alice)).create("/a", "", { acl: creatorAcl });
    const admin = await as({ scheme: "digest", credential: "super:admin" });
    await admin.set("/a", "x");
    await expect((await as({ scheme: "digest", credential: "super:guess" })).get("/a")).rejects.toBeInstanceOf(
      NoAuthError,
    );
  });

  it.each([
    ["an unknown scheme", { scheme: "nope", id: "x" }],
    ["a digest id without a hash", { scheme: "digest", id: "alice" }],
    ["a malformed IP address", { scheme: "ip", id: "1.2.3" }],
    ["a SASL id on a server without SASL", { scheme: "sasl", id: "alice" }],
    ["a world id other than anyone", { scheme: "world", id: "someone" }],
  ])("create() fails with InvalidAclError for %s", async (_, id) => {
    await expect((await as()).create("/x", "", { acl: [{ perms: 31, id }] })).rejects.toBeInstanceOf(InvalidAclError);
  });

  it("connect() fails for credentials with an unknown scheme", async () => {
    await expect(as({ scheme: "nope", credential: "x" })).rejects.toMatchObject({ code: "CONNECT" });
    expect(server.stats.dropped.auth).toBe(1);
  });
});

describe("SASL", () => {
  const sasl = (password: string) => ({ scheme: "sasl", username: "bob", password }) as const;

  it("authenticates configured users, enforces their ACLs and rejects a wrong password", async () => {
    await start({ saslUsers: { bob: "secret", jürgen: "pässword" } });
    const client = await as(sasl("secret"));
    await client.create("/b", "", { acl: [{ perms: 31, id: { scheme: "sasl", id: "bob" } }] });
    expect(await client.whoAmI()).toContainEqual({ authScheme: "sasl", user: "bob" });
    await expect((await as()).get("/b")).rejects.toBeInstanceOf(NoAuthError);
    await as({ scheme: "sasl", username: "jürgen", password: "pässword" });
    await expect(as(sasl("guess"))).rejects.toMatchObject({ code: "CONNECT" });
    expect(server.stats.dropped.auth).toBe(1);
  });

  it("requireSasl disconnects clients that have not authenticated", async () => {
    await start({ saslUsers: { bob: "secret" }, requireSasl: true });
    await (await as(sasl("secret"))).create("/b");
    const anonymous = await RawSession.start(server.port);
    anonymous.send(OpCode.sync, (w) => w.string("/"));
    expect((await anonymous.reply()).err).toBe(-124);
    await anonymous.closed();
    const guess = await as(sasl("guess")).catch((error: unknown) => error);
    expect(String(guess)).not.toContain("guess");
    expect(guess).toMatchObject({ code: "CONNECT" });
  });

  it("connect() with SASL fails if the server has no saslUsers", async () => {
    await start();
    await expect(as(sasl("secret"))).rejects.toMatchObject({ code: "CONNECT" });
  });
});
