import { connect, creatorAcl, openAcl } from "@quorate/core";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { failureOf } from "../../support/failures.ts";

const auth = ["orders", "billing", "search"].map(
  (username) => ({ scheme: "digest", username, password: "pw" }) as const,
);
const numbers = Array.from({ length: 9_000 }, (_, index) => index);

test("putMany() rejects with TOO_LARGE and adds nothing if creatorAcl would expand beyond the limit", async () => {
  await using server = await EmbeddedServer.start({ port: 0 });
  await using client = await connect(server.connectString, { auth, acl: creatorAcl });
  const queue = new Queue<number>(client, "/jobs");
  const error = await failureOf(queue.putMany(numbers));
  expect(error).toMatchObject({ code: "TOO_LARGE", message: expect.stringContaining("split it into smaller calls") });
  await queue.putMany(numbers.slice(0, 3_000));
  expect(await client.children("/jobs/items")).toHaveLength(3_000);
});

test("putMany() does not count the identities if the ACL does not refer to them", async () => {
  await using server = await EmbeddedServer.start({ port: 0 });
  await using client = await connect(server.connectString, { auth, acl: openAcl });
  const queue = new Queue<number>(client, "/jobs");
  await queue.putMany(numbers);
  expect(await client.children("/jobs/items")).toHaveLength(9_000);
});

test("commit() assumes a proxy's certificate if the client has no identity of its own", async () => {
  await using server = await EmbeddedServer.start({ port: 0 });
  await using client = await connect(server.connectString, { acl: creatorAcl });
  const transaction = client.transaction();
  for (const number of numbers) transaction.create(`/${number}`, null);
  await expect(transaction.commit()).rejects.toMatchObject({ code: "TOO_LARGE" });
});

test("create() names the request limit, not the identities, if its data is too large for any ACL", async () => {
  await using server = await EmbeddedServer.start({ port: 0 });
  await using client = await connect(server.connectString, { auth, acl: creatorAcl });
  const error = await failureOf(client.create("/a", Buffer.alloc(3_000_000)));
  expect(error).toMatchObject({ code: "TOO_LARGE", message: expect.stringContaining("at most 1048575") });
});

test("create() and setAcl() reject with TOO_LARGE if their own ACL would expand beyond the limit", async () => {
  await using server = await EmbeddedServer.start({ port: 0 });
  await using client = await connect(server.connectString, { auth, maxRequestBytes: 2_048 });
  const acl = numbers.slice(1, 32).map((perms) => ({ perms, id: { scheme: "auth", id: "" } }));
  await expect(client.create("/a", null, { acl })).rejects.toMatchObject({
    code: "TOO_LARGE",
    op: "create",
    path: "/a",
  });
  await expect(client.setAcl("/", acl)).rejects.toMatchObject({ code: "TOO_LARGE", op: "setAcl" });
});
