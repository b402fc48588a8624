import { join } from "node:path";
import { type Client, creatorAcl } from "@quorate/core";
import { beforeEach, describe, expect, test } from "vitest";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigTree } from "../../src/index.ts";
import { readers } from "../live/fixture.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const auth = { scheme: "digest", username: "operator", password: "secret" } as const;

let snapshotFile: string;
let staging: Client;
let production: Client;
let operator: Client;

beforeEach(async () => {
  snapshotFile = join(await temporaryDirectory(), "snapshot");
  staging = await (await zookeeperForTest({ listen: true })).open();
  const { open } = await zookeeperForTest({ listen: true });
  production = await open();
  operator = await open({ auth });
  await staging.create("/app", '{"db":"staging"}');
});

describe.each(readers)("%s.open() with a snapshot of other servers", (_name, open) => {
  beforeEach(async () => (await open(staging, { snapshotFile })).close());

  test.for([
    ["missing", () => {}, "TIMEOUT"],
    ["invalid", () => operator.create("/app", "{,}"), "CONFIG_INVALID"],
    ["unreadable", () => operator.create("/app", "{}", { acl: creatorAcl }), "NO_AUTH"],
  ] as const)("rejects if the znode is %s", async ([, prepare, code]) => {
    await prepare();
    const limit = code === "TIMEOUT" ? { timeoutMs: 100 } : {};
    await expect(open(production, { snapshotFile, snapshotAfterMs: 0, ...limit })).rejects.toMatchObject({ code });
  });
});

test("ConfigTree does not fill in an unreadable znode from a snapshot of other servers", async () => {
  await staging.create("/app/token", '"staging"');
  await (await ConfigTree.open(staging, "/app", { snapshotFile })).close();
  await operator.create("/app", '{"db":"production"}');
  await operator.create("/app/token", '"production"', { acl: creatorAcl });
  await using tree = await ConfigTree.open(production, "/app", { snapshotFile });
  expect(tree.value).toEqual({ db: "production" });
});
