import { ConfigWatcher } from "@quorate/config";
import { connect } from "@quorate/core";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { call } from "../support/call.ts";

test("check reports a server that has stopped, and exits with 6 if all have", async () => {
  await using running = await EmbeddedServer.start();
  const stopped = await EmbeddedServer.start();
  const { connectString } = stopped;
  await stopped.close();
  const { status, stdout } = await call(["check", "--json"], {
    connectString: `${running.connectString},${connectString}`,
  });
  expect([status, JSON.parse(stdout)]).toMatchObject([
    1,
    { healthy: false, problems: [{ code: "server-unreachable", path: connectString }] },
  ]);
  expect((await call(["check", "--connect-timeout", "200ms"], { connectString })).status).toBe(6);
});

test("check exits with 7 if it has not finished within --timeout", async () => {
  await using server = await EmbeddedServer.start();
  await call(["create", "/election"], server);
  // The second read of the empty election comes after two seconds.
  expect(await call(["check", "--timeout", "100ms"], server)).toMatchObject({ status: 7, stdout: "" });
});

test("check --ignore takes several codes, and leaves the path after them to the command", async () => {
  await using server = await EmbeddedServer.start();
  await call(["create", "/app"], server);
  const codes = ["lock-blocked", "queue-stalled"];
  for (const args of [
    ["--ignore", "lock-blocked", "/app"],
    ["--ignore", ...codes, "/app"],
    ["/app", "--ignore", ...codes],
    ["--exclude", "/app/kafka", "/app"],
  ]) {
    expect(await call(["check", ...args], server)).toMatchObject({
      stdout: "no problems; checked 0 recipes in /app\n",
    });
  }
  for (const args of [
    ["--ignore", "everything", "/app"],
    ["--ignore", "/app"],
    ["/app", "--ignore", "lock-blocked", "/other"],
    ["/app", "--exclude", "/app"],
    ["--exclude", "kafka"],
  ]) {
    expect([args, (await call(["check", ...args], server)).status]).toEqual([args, 2]);
  }
});

test("check --exclude reads nothing at or below the paths", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  for (const path of ["/kafka/users", "/solr/election"]) await client.create(path, null, { parents: true });
  await client.setAcl("/kafka/users", [{ id: { scheme: "world", id: "anyone" }, perms: 30 }]);
  expect((await call(["check", "--exclude", "/solr"], server)).status).toBe(5);
  expect((await call(["check", "--exclude", "/solr", "--exclude", "/kafka"], server)).status).toBe(0);
});

test("check exits with 7 and names the queue that it cannot decide within --timeout", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  const queue = new Queue<number>(client, "/jobs");
  await queue.putMany([1, 2]);
  const item = await queue.take();
  const clock = vi.spyOn(performance, "timeOrigin", "get").mockReturnValue(performance.timeOrigin + 7_200_000);
  onTestFinished(() => clock.mockRestore());
  await item.ack();
  const { status, stdout } = await call(["check", "--stalled-after", "1h", "--timeout", "6s", "--json"], server);
  expect([status, JSON.parse(stdout)]).toMatchObject([
    7,
    { healthy: false, problems: [], undecided: [{ code: "queue-stalled", path: "/jobs" }] },
  ]);
});

test("check reports a queue with maxItems that receives items and has no consumer", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  const queue = new Queue<number>(client, "/jobs", { maxItems: 10 });
  await queue.put(1);
  const clock = vi.spyOn(performance, "timeOrigin", "get").mockReturnValue(performance.timeOrigin + 7_200_000);
  onTestFinished(() => clock.mockRestore());
  await queue.put(2);
  const { status, stdout } = await call(["check", "--stalled-after", "1h", "--json"], server);
  expect([status, JSON.parse(stdout)]).toMatchObject([1, { problems: [{ code: "queue-stalled", path: "/jobs" }] }]);
});

/** Rejects each key whose value is not a boolean. */
const flagsSchema = {
  "~standard": {
    version: 1,
    vendor: "test",
    validate(value: unknown) {
      const keys = Object.entries(value as object).filter(([, flag]) => typeof flag !== "boolean");
      return keys.length === 0 ? { value } : { issues: keys.map(([key]) => ({ message: "no flag", path: [key] })) };
    },
  },
} as const;

test("check of a configuration or its ancestors reports a rejected version until the rollback", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  await client.create("/app/flags", '{"beta":true}', { parents: true });
  await using _watcher = await ConfigWatcher.open(client, "/app/flags", { schema: flagsSchema, report: true });
  await using writer = await ConfigWatcher.open(client, "/app/flags", { history: 5 });
  await writer.set({ "beta\u001b[2J\n": "yes" });
  await eventually(async () => expect((await call(["check"], server)).status).toBe(1));
  for (const path of ["/", "/app", "/app/flags"]) {
    const { status, stdout } = await call(["check", path], server);
    expect(status).toBe(1);
    expect(stdout).toMatch(/^\/app\/flags {2}version 1 rejected by 1 of 1 instance: beta\\\S+ .*\[config-rejected\]\n/);
    expect(stdout).toContain(`1 problem; checked 1 recipe in ${path}\n`);
  }
  expect((await call(["check", "--ignore", "config-rejected"], server)).status).toBe(0);
  expect((await call(["check", "/app/flags", "--exclude", "/app/.history"], server)).status).toBe(0);
  expect((await call(["config", "rollback", "/app/flags", "0"], server)).status).toBe(0);
  for (const path of ["/", "/app", "/app/flags"]) expect((await call(["check", path], server)).status).toBe(0);
});

test("check reports a deleted configuration that a watcher without a default rejects", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  await client.create("/app/flags", "{}", { parents: true });
  await using _strict = await ConfigWatcher.open(client, "/app/flags", { report: true });
  await using _lenient = await ConfigWatcher.open(client, "/app/flags", { report: true, default: {} });
  await client.delete("/app/flags");
  const problem = { code: "config-rejected", kind: "config", path: "/app/flags", advice: expect.any(String) };
  await eventually(async () =>
    expect(JSON.parse((await call(["check", "--json"], server)).stdout).problems).toEqual([
      { ...problem, message: "missing znode rejected by 1 of 2 instances" },
    ]),
  );
  expect((await call(["check", "/app/.history"], server)).stdout).toContain("checked 0 recipes");
});

test.for([
  ["next to an item", "order-17", true],
  ["alone", "q0-tNaN-g0-000000000000000000-0000000000", false],
] as const)("check reports a znode that no consumer takes, if it is %s", async ([, name, hasItem]) => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  if (hasItem) await new Queue(client, "/jobs").put(1, { delayMs: 3_600_000 });
  await client.create(`/jobs/items/${name}`, "2", { parents: true });
  const { status, stdout } = await call(["check", "--json"], server);
  const message = `1 znode that no consumer takes, such as items/${name}`;
  expect([status, JSON.parse(stdout)]).toMatchObject([
    1,
    { problems: [{ code: "queue-unknown-znodes", path: "/jobs", message }] },
  ]);
  expect((await call(["check", "--ignore", "queue-unknown-znodes"], server)).status).toBe(0);
});

test("check does not take an application's directory named items for a queue", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  await client.create("/shop/items/q1-report-1767225600", null, { parents: true });
  expect(await call(["check"], server)).toMatchObject({ status: 0, stdout: "no problems; checked 0 recipes in /\n" });
});
