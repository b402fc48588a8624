import { spawnSync } from "node:child_process";
import { hostname } from "node:os";
import { connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Group } from "@quorate/liveness";
import { Mutex, ReadWriteLock } from "@quorate/lock";
import { Shards } from "@quorate/shards";
import type { EmbeddedServer } from "@quorate/testing";
import { expect, inject, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { contendersAt, waitForContenders } from "../support/recipes/lock-queue.ts";
import { ownPath } from "../support/servers/own-path.ts";
import { zookeeperForFile } from "../support/zookeeper.ts";
import { called, calledJson, QuorateProcess, quorate } from "./support/quorate.ts";

let server: EmbeddedServer;
let options: { readonly connect: string };

zookeeperForFile(
  (zookeeper) => {
    server = zookeeper.server;
    options = { connect: zookeeper.server.connectString };
  },
  { checkLeaks: false },
);

const showToken = ["sh", "-c", 'echo "$QUORATE_PATH $QUORATE_FENCING_TOKEN"'];

test.each([
  ["lock", "the embedded server"],
  ["lead", "the embedded server"],
  ["lock", "a real ensemble"],
  ["lead", "a real ensemble"],
] as const)(
  "%s on %s passes increasing fencing tokens to its command and returns its exit status",
  async (command, where) => {
    const servers = where === "a real ensemble" ? inject("zookeeper").connectString : server.connectString;
    await using client = await connect(servers);
    const path = await ownPath(client);
    const tokens: bigint[] = [];
    for (let turn = 0; turn < 2; turn++) {
      const { status, stdout } = await quorate([command, path, "--", ...showToken], { connect: servers });
      expect(status).toBe(0);
      const [shownPath, token = "0"] = stdout.trim().split(" ");
      expect(shownPath).toBe(path);
      tokens.push(BigInt(token));
    }
    expect(tokens[1]).toBeGreaterThan(tokens[0] ?? 0n);
    expect(await quorate([command, path, "--", "sh", "-c", "exit 42"], { connect: servers })).toMatchObject({
      status: 42,
    });
    expect(await quorate([command, path, "--", "sh", "-c", "kill -9 $$"], { connect: servers })).toMatchObject({
      status: 137,
    });
    expect(await quorate([command, path, "--", "no-such-command"], { connect: servers })).toMatchObject({
      status: 127,
    });
    expect(await contendersAt(client, path)).toEqual([]);
  },
);

test("lock holds the lock while its command runs, and locks shows the holder and the waiter", async () => {
  await using client = await connect(options.connect);
  await using holding = new QuorateProcess(["lock", "/held", "--id", "first", "--", "sleep", "600"], options);
  await holding.waitForOutput("holding /held");
  expect(await new Mutex(client, "/held").tryAcquire()).toBeUndefined();
  expect(await quorate(["lock", "/held", "--try", "--", "true"], options)).toMatchObject({ status: 124 });
  const late = await quorate(["lock", "/held", "--timeout", "50ms", "--", "true"], options);
  expect(late).toMatchObject({ status: 124, stderr: expect.stringContaining('/held is held by "first" (session 0x') });
  await using waiting = new QuorateProcess(["lock", "/held", "--id", "second", "--", "echo", "my turn"], options);
  await waitForContenders(client, "/held", 2);

  const listed = await calledJson<{ holders: { id: string; host: string }[]; queue: { id: string }[] }>(
    ["locks", "/held"],
    options,
  );
  expect(listed.holders).toMatchObject([{ id: "first", host: hostname() }]);
  expect(listed.queue).toMatchObject([{ id: "second" }]);
  const { stdout: table } = await called(["locks", "/held"], options);
  expect(table.split("\n").slice(1, 3)).toEqual([
    expect.stringMatching(/^holds +first /),
    expect.stringMatching(/^waits, 1 +second /),
  ]);

  holding.kill("SIGTERM");
  expect(await holding.result).toMatchObject({ status: 143 });
  expect(await waiting.result).toMatchObject({ status: 0, stdout: "my turn\n" });
  expect(await contendersAt(client, "/held")).toEqual([]);
});

test("lock --shared admits several readers while a writer waits, and locks --shared lists them", async () => {
  await using client = await connect(options.connect);
  const read = (id: string): QuorateProcess =>
    new QuorateProcess(["lock", "/read", "--shared", "--id", id, "--", "sleep", "600"], options);
  await using first = read("first");
  await first.waitForOutput("holding /read");
  await using second = read("second");
  await second.waitForOutput("holding /read");
  const writing = new ReadWriteLock(client, "/read", { id: "writer" }).write.acquire();
  await waitForContenders(client, "/read", 3);
  const listed = await calledJson(["locks", "/read", "--shared"], options);
  expect(listed).toMatchObject({ holders: [{ id: "first" }, { id: "second" }], queue: [{ id: "writer" }] });
  for (const reader of [first, second]) reader.kill("SIGTERM");
  await using lease = await writing;
  lease.assertHeld();
});

test("lock -n limits the number of holders, and locks lists the holders and the waiter", async () => {
  const lockAs = (id: string): QuorateProcess =>
    new QuorateProcess(["lock", "-n", "2", "/few", "--id", id, "--", "sleep", "600"], options);
  await using first = lockAs("first");
  await first.waitForOutput("holding /few");
  await using second = lockAs("second");
  await second.waitForOutput("holding /few");
  const late = await quorate(["lock", "/few", "-n", "2", "--timeout", "50ms", "--", "true"], options);
  expect(late).toMatchObject({ status: 124, stderr: expect.stringContaining("all permits are held") });
  expect(await quorate(["lock", "/few", "-n", "2", "--try", "--", "true"], options)).toMatchObject({ status: 124 });
  await using third = lockAs("third");
  await eventually(async () => {
    const listed = await calledJson(["locks", "/few"], options);
    expect(listed).toMatchObject({
      kind: "semaphore",
      holders: [{ id: "first" }, { id: "second" }],
      queue: [{ id: "third" }],
    });
    return true;
  });
  first.kill("SIGTERM");
  await third.waitForOutput("holding /few");
  for (const holding of [second, third]) holding.kill("SIGTERM");
  await Promise.all([first, second, third].map(({ result }) => result));
  for (const wrong of [
    ["-n", "0"],
    ["-n", "some"],
    ["-n", "2", "--shared"],
  ])
    expect(await quorate(["lock", "/few", ...wrong, "--", "true"], options)).toMatchObject({ status: 2 });
});

test("lock and lead delete their contender on Ctrl-C while waiting", async () => {
  await using client = await connect(options.connect);
  for (const [command, path] of [
    ["lock", "/waited-lock"],
    ["lead", "/waited-lead"],
  ] as const) {
    await using holding = new QuorateProcess([command, path, "--", "sleep", "600"], options);
    await waitForContenders(client, path, 1);
    await using waiting = new QuorateProcess([command, path, "--", "true"], options);
    await waitForContenders(client, path, 2);
    const first = (await contendersAt(client, path))[0];
    waiting.kill("SIGINT");
    expect(await waiting.result).toMatchObject({ status: 130 });
    expect(await contendersAt(client, path)).toEqual([first]);
    holding.kill("SIGTERM");
    await holding.result;
  }
});

test("lock holds the lock until its command has exited after SIGTERM", async () => {
  await using client = await connect(options.connect);
  const script = "trap 'sleep 0.5; echo cleaned up; exit 7' TERM; echo up; while :; do sleep 0.05; done";
  await using holding = new QuorateProcess(["lock", "/kept", "--", "sh", "-c", script], options);
  await holding.waitForOutput("up\n");
  holding.kill("SIGTERM");
  await eventually(async () => (await contendersAt(client, "/kept")).length === 0);
  // The command finished its output before the lock was released.
  expect(holding.stdout).toContain("cleaned up");
  expect(await holding.result).toMatchObject({ status: 7 });
});

test("a second signal exits lock immediately and kills a command that ignores SIGTERM", async () => {
  const stubborn = "trap 'echo asked' TERM; echo up $$; while :; do sleep 0.05; done";
  await using holding = new QuorateProcess(
    ["lock", "/twice", "--session-timeout", "8s", "--", "sh", "-c", stubborn],
    options,
  );
  await holding.waitForOutput(/up \d+\n/);
  const pid = Number(/up (\d+)/.exec(holding.stdout)?.[1]);
  holding.kill("SIGTERM");
  await holding.waitForOutput("asked");
  expect(isRunning(pid)).toBe(true);
  // An early repeat counts as the first signal.
  await eventually(() => !isRunning(pid) || holding.kill("SIGTERM"), { intervalMs: 600 });
  expect(await holding.result).toMatchObject({ status: 143 });
});

/** A zombie process does not count as running. */
function isRunning(pid: number): boolean {
  const { stdout } = spawnSync("ps", ["-o", "stat=", "-p", String(pid)], { encoding: "utf8" });
  return /^[^Z]/.test(stdout.trim());
}

test.each(["lock", "lead"])(
  "%s sends SIGTERM and then SIGKILL to its command when the lease is lost",
  async (command) => {
    await using client = await connect(options.connect);
    const path = `/lost-${command}`;
    const stubborn = "trap 'echo asked' TERM; echo up; while :; do sleep 0.05; done";
    await using holding = new QuorateProcess(
      [command, path, "--kill-after", "3s", "--", "sh", "-c", stubborn],
      options,
    );
    await holding.waitForOutput("up\n");
    const [contender = ""] = await contendersAt(client, path);
    await client.delete(`${path}/${contender}`);
    const { status, stdout, stderr } = await holding.result;
    expect(status).toBe(123);
    expect(stdout).toContain("asked");
    expect(stderr).toMatch(/lost while the command ran/);
  },
);

test("lead --again rejoins the election after losing leadership", async () => {
  await using client = await connect(options.connect);
  await using leading = new QuorateProcess(
    ["lead", "/again", "--again", "--id", "me", "--", "sh", "-c", "echo term; sleep 600"],
    options,
  );
  await leading.waitForOutput("term");
  const [first = ""] = await contendersAt(client, "/again");
  await client.delete(`/again/${first}`);
  await eventually(() => leading.stdout === "term\nterm\n");
  const listed = await calledJson<{ leader: { id: string } }>(["leader", "/again"], options);
  expect(listed.leader.id).toBe("me");
  leading.kill("SIGTERM");
  expect(await leading.result).toMatchObject({ status: 143 });
});

test("lead --timeout exits with status 124 and deletes its candidate while another process leads", async () => {
  await using client = await connect(options.connect);
  const latch = new LeaderLatch(client, "/taken", { id: "jane" });
  await latch.run(async () => {
    expect(await quorate(["lead", "/taken", "--timeout", "50ms", "--", "true"], options)).toMatchObject({
      status: 124,
    });
    expect(await client.children("/taken")).toHaveLength(1);
  });
});

test("leader prints the leader, or exits with status 1 if there is none", async () => {
  await using client = await connect(options.connect);
  expect(await called(["leader", "/office"], options)).toMatchObject({ status: 1, stdout: "no leader\n" });
  const latch = new LeaderLatch(client, "/office", { id: "jane" });
  for await (const term of latch.terms()) {
    await term.proclaim("hello");
    const { status, stdout } = await called(["leader", "/office"], options);
    expect(status).toBe(0);
    expect(stdout).toMatch(/leads\s+jane/);
    expect(stdout).toContain("proclaimed: hello");
    break;
  }
});

test("shards prints the owners, and --watch prints each change", async () => {
  const none = { status: 1, stdout: "no shards are assigned\n" };
  expect(await called(["shards", "/orders"], options)).toMatchObject(none);
  await using watching = new QuorateProcess(["shards", "/orders", "--watch"], options);
  await using client = await connect(options.connect);
  const leaving = new AbortController();
  const shards = new Shards(client, "/orders", { count: 5, id: "jane" });
  const running = shards.run(() => {}, { signal: leaving.signal });
  await watching.waitForOutput("jane has 0-4");
  const { status, stdout } = await called(["shards", "/orders"], options);
  expect(status).toBe(0);
  expect(stdout).toMatch(/^jane +5 +0-4$/m);
  const json = await called(["shards", "/orders", "--json"], options);
  expect(JSON.parse(json.stdout)).toMatchObject({ count: 5, free: [], owners: { length: 5 } });
  leaving.abort();
  await running;
  await watching.waitForOutput("unassigned: 0-4");
  watching.kill("SIGINT");
});

test("leader lists the standby candidates, and --watch prints each new leader", async () => {
  await using client = await connect(options.connect);
  await using watching = new QuorateProcess(["leader", "/followed", "--watch"], options);
  await watching.waitForOutput("no leader");
  const terms = new LeaderLatch(client, "/followed", { id: "jane" }).terms();
  await terms.next();
  await watching.waitForOutput(/jane leads, fencing token \d+/);
  const next = new LeaderLatch(client, "/followed", { id: "joe" }).terms();
  const leading = next.next();
  await waitForContenders(client, "/followed", 2);
  const { stdout } = await called(["leader", "/followed"], options);
  expect(stdout).toMatch(/^leads +jane /m);
  expect(stdout).toMatch(/^stands by +joe /m);
  await terms.return?.();
  await leading;
  await watching.waitForOutput("joe leads");
  await next.return?.();
  await eventually(() => watching.stdout.trimEnd().endsWith("no leader"));
  watching.kill("SIGINT");
  expect(await watching.result).toMatchObject({ status: 130 });
});

test("alive lists the members, and --watch prints joins and departures", async () => {
  await using client = await connect(options.connect);
  const group = new Group(client, "/workers");
  expect(await called(["alive", "/workers"], options)).toMatchObject({ status: 1 });
  const member = await group.join("w1", "data");
  expect(await calledJson(["alive", "/workers"], options)).toMatchObject([{ id: "w1", data: "data" }]);
  expect(await called(["alive", "/workers/w1"], options)).toMatchObject({ status: 0 });
  await using watching = new QuorateProcess(["alive", "/workers", "--watch"], options);
  await watching.waitForOutput(/alive\s+w1/);
  await using second = await group.join("w2");
  await watching.waitForOutput(/alive\s+w2/);
  await member.close();
  await watching.waitForOutput(/dead\s+w1/);
  await second.close();
  watching.kill("SIGINT");
  expect(await watching.result).toMatchObject({ status: 130 });
});

test("alive lists only ephemeral znodes, oldest first, and can watch a single one", async () => {
  await using client = await connect(options.connect);
  await using other = await connect(options.connect);
  await client.create("/mixed/kept", "no process", { parents: true });
  for (const id of ["z", "a"]) await client.create(`/mixed/${id}`, null, { mode: "ephemeral" });
  await other.create("/mixed/m", null, { mode: "ephemeral" });
  expect(await calledJson(["alive", "/mixed"], options)).toMatchObject([{ id: "z" }, { id: "a" }, { id: "m" }]);
  expect(await called(["alive", "/mixed/kept"], options)).toMatchObject({ status: 1 });
  await using watching = new QuorateProcess(["alive", "/mixed/m", "--watch", "--grace", "10m"], options);
  await watching.waitForOutput(/alive +m/);
  await other.close();
  await watching.waitForOutput(/suspected +m/);
  expect(watching.stdout).not.toMatch(/ z|dead/);
  watching.kill("SIGINT");
  await watching.result;
});

test("the recipe commands leave no sessions or watches on the server", async () => {
  await eventually(() => server.stats.sessions === 0 && server.stats.watches === 0);
});
