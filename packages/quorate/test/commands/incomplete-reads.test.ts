import { type Client, creatorAcl } from "@quorate/core";
import * as parts from "@quorate/inspector/parts";
import { LeaderLatch } from "@quorate/leader";
import { Mutex } from "@quorate/lock";
import { Queue } from "@quorate/sync";
import type { EmbeddedServer } from "@quorate/testing";
import { expect, test, vi } from "vitest";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  client = await zookeeper.open();
  await client.addAuth({ scheme: "digest", username: "billing", password: "secret" });
  await new Queue(client, "/mixed/queue").put(1);
  await new Mutex(client, "/mixed/lock").acquire();
  await new LeaderLatch(client, "/mixed/election").terms().next();
  await client.create("/mixed/member", null, { mode: "ephemeral" });
  await client.create("/hidden");
  for (const path of ["/mixed/secret", "/hidden/secret"]) await client.create(path, null, { acl: creatorAcl });
  for (const name of ["a", "b", "c"]) await client.create(`/four/${name}`, null, { parents: true });
});

test.for([
  ["ls -l", "queue"],
  ["ls -R", "/mixed/queue"],
  ["ls -lR", "/mixed/queue"],
  ["tree", "queue"],
  ["locks", "/mixed/lock"],
  ["queue list", "/mixed/queue"],
  ["leader", "/mixed/election"],
  ["alive", "member"],
] as const)("%s prints the readable part of a subtree, and exits with status 5", async ([command, shown]) => {
  for (const flags of [[], ["--json"]]) {
    expect(await call([...command.split(" "), "/mixed", ...flags], server)).toEqual({
      status: 5,
      stdout: expect.stringContaining(shown),
      stderr: "warning: no permission to read /mixed/secret\n",
    });
  }
});

/** Expects text and JSON that contain `shown`, a warning that names the hidden znode, and status 5. */
async function expectReadablePart(args: readonly string[], hidden: string, shown: string): Promise<void> {
  await client.setAcl(hidden, creatorAcl);
  for (const flags of [[], ["--json"]]) {
    expect(await call([...args, ...flags], server)).toEqual({
      status: 5,
      stdout: expect.stringContaining(shown),
      stderr: `warning: no permission to read ${hidden}\n`,
    });
  }
}

test.for([
  ["items", "dead"],
  ["items/*", "ready"],
  ["claims", "ready"],
  ["claims/*", "ready"],
  ["failed", "ready"],
  ["failed/*", "ready"],
  ["details/*", "dead"],
] as const)("queue list prints a queue's other items, and exits with 5, if %s is unreadable", async ([part, shown]) => {
  const queue = new Queue(client, `/partly-${part.replace("/*", "-child")}`);
  await queue.putMany(["dead-job", "claimed-job", "ready-job"]);
  await (await queue.take()).deadLetter({ reason: "invalid" });
  await queue.take();
  const directory = `${queue.path}/${part.replace("/*", "")}`;
  const [first] = (await client.children(directory)).sort();
  const hidden = part.endsWith("*") ? `${directory}/${first}` : directory;
  await expectReadablePart(["queue", "list", queue.path], hidden, `${shown}-job`);
  expect((await call(["queue", "list", queue.path], server)).stdout).toMatch(/^incomplete: \d (ready|queued)/);
});

test.for([
  ["claims", "unknown", "1 queued, 0 failed"],
  ["claims/*", "claimed", "0 ready, 0 delayed, 1 claimed, 0 failed"],
] as const)("queue list does not show a claimed item as ready if %s is unreadable", async ([part, state, totals]) => {
  const queue = new Queue(client, `/hidden-claim-${state}`);
  await queue.put("job");
  const { id } = await queue.take();
  await client.setAcl(`${queue.path}/${part.replace("*", id)}`, creatorAcl);
  const [first, , row] = (await call(["queue", "list", queue.path], server)).stdout.split("\n");
  expect([first, row?.split(" ")[0]]).toEqual([`incomplete: ${totals}`, state]);
  const { items } = JSON.parse((await call(["queue", "list", queue.path, "--json"], server)).stdout);
  expect(items[0]).not.toHaveProperty("holder");
});

test("queue list does not say that a dead letter has no reason if the reason is unreadable", async () => {
  const queue = new Queue(client, "/hidden-reason");
  await queue.put("job");
  await (await queue.take()).deadLetter({ reason: "invalid" });
  const [name] = await client.children(`${queue.path}/details`);
  await client.setAcl(`${queue.path}/details/${name}`, creatorAcl);
  expect((await call(["queue", "list", queue.path], server)).stdout).toMatch(/^failed .*"job"\s*$/m);
});

test("shards exits with status 0 if only an owner of a group without a plan is unreadable", async () => {
  const options = { mode: "ephemeral-sequential", parents: true } as const;
  const { path } = await client.create("/unplanned/0/_c_x-shard-", "owner", options);
  await client.setAcl(path, creatorAcl);
  expect(await call(["shards", "/unplanned"], server)).toMatchObject({ status: 0, stderr: "" });
});

test.for(["1", "members"])("shards prints a group's owners, and exits with 5, if %s is unreadable", async (name) => {
  const path = `/group-${name}`;
  for (const shard of [0, 1])
    await client.create(`${path}/${shard}/_c_x-shard-`, `owner-${shard}`, {
      mode: "ephemeral-sequential",
      parents: true,
    });
  await client.create(`${path}/members`);
  await expectReadablePart(["shards", path], `${path}/${name}`, "owner-0");
});

test("config history prints the other versions, and exits with status 5, if one is unreadable", async () => {
  for (const name of ["first", "second", "third"]) await call(["config", "set", "/config/app", `["${name}"]`], server);
  const [, second] = (await client.children("/config/.history/app")).sort();
  await expectReadablePart(["config", "history", "/config/app"], `/config/.history/app/${second}`, "first");
});

test("leader exits with status 5 if the leader's znode is unreadable", async () => {
  await client.create("/election/_c_x-latch-", "jane", { mode: "ephemeral-sequential", parents: true });
  const [name] = await client.children("/election");
  await client.setAcl(`/election/${name}`, creatorAcl);
  const stdout = expect.stringContaining("leads");
  expect(await call(["leader", "/election"], server)).toMatchObject({ status: 5, stdout });
});

test("services exits with status 5 if an instance is unreadable", async () => {
  await client.create("/services/orders", null, { parents: true });
  await client.create("/services/orders/one", "{}", { acl: creatorAcl });
  const stderr = "warning: no permission to read /services/orders/one\n";
  expect(await call(["services"], server)).toMatchObject({ status: 5, stderr });
  const stdout = "incomplete: no instances\n";
  expect(await call(["services", "orders"], server)).toEqual({ status: 5, stdout, stderr });
});

test("services exits with status 5 if a service's directory is unreadable", async () => {
  const stderr = "warning: no permission to read /hidden/secret\n";
  const stdout = expect.stringMatching(/^incomplete: no /);
  expect(await call(["services", "--base", "/hidden"], server)).toEqual({ status: 5, stdout, stderr });
});

const listings = ["queue list", "schedule", "leader", "shards"];

test.for([...listings, "locks", "alive"])(
  "%s marks an empty result as incomplete and exits with status 5 if a znode is unreadable",
  async (command) => {
    const stdout = expect.stringMatching(/^incomplete: no /);
    expect(await call([...command.split(" "), "/hidden"], server)).toMatchObject({ status: 5, stdout });
  },
);

test.for(listings)("%s exits with status 8 if it stops at its limit", async (command, { onTestFinished }) => {
  // The listings have no option for their limit of 100,000 znodes.
  const { scanItems } = parts;
  const scan = vi.spyOn(parts, "scanItems");
  scan.mockImplementation((reader, path, options) => scanItems(reader, path, { maxNodes: 2, ...options }));
  onTestFinished(() => scan.mockRestore());
  const stderr = expect.stringContaining("too many znodes");
  expect(await call([...command.split(" "), "/four"], server)).toMatchObject({ status: 8, stderr });
});

test.for([
  ["--path /hidden", 5],
  ["--path /four --max-nodes 3", 8],
  ["--path /four --max-nodes 4", 0],
] as const)("doctor %s exits with status %i, and is healthy only if it read everything", async ([flags, expected]) => {
  const { status, stdout } = await call(["doctor", "--json", ...flags.split(" ")], server);
  expect([status, JSON.parse(stdout).healthy]).toEqual([expected, expected === 0]);
});

test("doctor exits with status 1 for a problem although a znode is unreadable", async () => {
  await client.create("/blocked/_c_x-lock-0000000001", null, { parents: true });
  await client.create("/blocked/secret", null, { acl: creatorAcl });
  expect(await call(["doctor", "--path", "/blocked"], server)).toMatchObject({ status: 1 });
});
