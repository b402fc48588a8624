import { connect, creatorAcl } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";

const auth = { scheme: "digest", username: "orders", password: "example" } as const;

test.for([
  ["3.4.13", "TOO_LARGE"],
  ["3.5.10", "committed"],
] as const)("commit() of 10,000 creates with creatorAcl on ZooKeeper %s is %s", async ([version, outcome]) => {
  await using server = await EmbeddedServer.start({ version });
  await using client = await connect(server.connectString, { auth, acl: creatorAcl, logger: false });
  const transaction = client.transaction();
  for (let id = 0; id < 10_000; id++) transaction.create(`/${id}`, "x".repeat(20));
  const committed = transaction.commit().then(() => "committed");
  expect(await committed.catch(({ code }: { code: string }) => code)).toBe(outcome);
});
