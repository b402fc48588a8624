import { ConfigTree, ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { NodeLease, type NodeLeaseOptions } from "@quorate/core/recipe";
import { LeaderLatch } from "@quorate/leader";
import { EphemeralNode } from "@quorate/liveness";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { WorkerId } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { eventually } from "../../../test/support/eventually.ts";
import { DeadlineMonitor } from "../../core/src/session/deadline-monitor.ts";
import { Exported } from "./support/exported.ts";

let server: EmbeddedServer;
let exported: Exported;
let client: Client;

beforeEach(async () => {
  server = await EmbeddedServer.start({ saslUsers: { app: "secret" } });
  exported = new Exported();
  client = await connect(server.connectString, { logger: false });
});

afterEach(async () => {
  vi.restoreAllMocks();
  for (const each of [client, exported, server]) await each[Symbol.asyncDispose]();
});

/** Moves the clock to the session's deadline before any timer can run, as a blocked event loop does. */
function block(): void {
  const now = performance.now.bind(performance);
  const blockedMs = client.session.validUntil - now();
  vi.spyOn(performance, "now").mockImplementation(() => now() + blockedMs);
}

async function nonZero(name: string) {
  return (await exported.values(name)).filter(({ value }) => value > 0);
}

describe("quorate.lease.losses", () => {
  const losses = "quorate.lease.losses";

  async function blockBetweenHandOffs(): Promise<void> {
    const mutex = new Mutex(client, "/a", { handOffs: 5 });
    const [first, blocked, last] = [mutex.run(() => {}), mutex.run(block), mutex.run(() => {})];
    await Promise.allSettled([first, blocked, last]);
    return blocked;
  }

  test.for<[string, string, number, () => Promise<void>]>([
    ["mutex", "lock", 1, () => new Mutex(client, "/a").run(block)],
    ["reentrant mutex", "lock", 1, () => new Mutex(client, "/a", { reentrant: true }).run(block)],
    ["mutex with hand-offs", "lock", 1, blockBetweenHandOffs],
    ["multi-lock", "lock", 2, () => new MultiLock(client, ["/a", "/b"]).run(block)],
    ["read lock", "read-lock", 1, () => new ReadWriteLock(client, "/a").read.run(block)],
    ["write lock", "write-lock", 1, () => new ReadWriteLock(client, "/a").write.run(block)],
    ["semaphore", "semaphore", 1, () => new Semaphore(client, "/a", { limit: 1 }).run(block)],
  ])("rises from 0 if a process's first %s is lost to a blocked event loop", async ([, kind, value, run]) => {
    const attributes = { "quorate.lease.kind": kind, "quorate.lease.loss.reason": "deadline-passed" };
    expect(await exported.values(losses)).toContainEqual({ attributes, value: 0 });
    await expect(run()).rejects.toMatchObject({ code: "LEASE_LOST" });
    expect(await nonZero(losses)).toEqual([{ attributes, value }]);
  });

  async function claim(options?: Pick<NodeLeaseOptions, "deadline">): Promise<NodeLease> {
    const { session, logger } = client;
    const path = "/claim";
    await client.create(path);
    const resource = { kind: "queue-item", path };
    return new NodeLease({
      session,
      logger,
      path,
      resource,
      fencingToken: 1n,
      subject: "claim",
      onSuspended: "hold-until-deadline",
      ...options,
    });
  }

  test("counts a lease that is released after its renewal was due", async () => {
    await (await claim({ deadline: () => 0 })).release();
    expect(await nonZero(losses)).toMatchObject([{ value: 1 }]);
  });

  test("does not count a lease whose final write succeeds after the deadline", async () => {
    await (await claim()).endBy(() => client.delete("/claim").then(block));
    expect(await nonZero(losses)).toEqual([]);
  });

  test("counts a term in the series that it began in, if its election was observed since", async () => {
    const latch = new LeaderLatch(client, "/leader");
    for await (const term of latch.terms()) {
      exported.instrumentation.observeElection(latch);
      server.expireSession(client.session.id);
      await term.ended;
      break;
    }
    const attributes = { "quorate.lease.kind": "leadership", "quorate.lease.loss.reason": expect.any(String) };
    expect(await nonZero(losses)).toEqual([{ attributes, value: 1 }]);
  });

  const one = (kind: string) => [{ attributes: { "quorate.lease.kind": kind }, value: 1 }];

  test.for(["shutdown", "close"] as const)("does not count a worker id that is held until %s()", async (stop) => {
    await WorkerId.acquire(client, "/ids");
    await client[stop]();
    expect(await nonZero(losses)).toEqual([]);
    expect(await nonZero("quorate.lease.count")).toEqual([]);
  });

  test("counts a lock that is held until close()", async () => {
    await new Mutex(client, "/a").acquire();
    await client.close();
    expect(await nonZero(losses)).toMatchObject(one("lock"));
  });

  test.for<[string, (worker: WorkerId) => unknown]>([
    [
      "its session has expired",
      (worker) => {
        server.expireSession(client.session.id);
        return eventually(() => worker.signal.aborted);
      },
    ],
    [
      "its znode was deleted",
      async (worker) => {
        await client.delete(server.leaks().ephemerals[0]?.path ?? "");
        await eventually(() => worker.signal.aborted);
      },
    ],
    ["a blocked event loop has passed its deadline", block],
    [
      "assertHeld() has thrown",
      (worker) => {
        block();
        expect(() => worker.assertHeld()).toThrow("no longer held");
      },
    ],
  ])("counts a worker id if close() is called after %s", async ([, lose]) => {
    await lose(await WorkerId.acquire(client, "/ids"));
    await client.close();
    expect(await nonZero(losses)).toMatchObject(one("worker-id"));
  });

  test("counts a worker id if a rejected login closes its client", async () => {
    const saslUsers = { app: "old" };
    await using secured = await EmbeddedServer.start({ saslUsers });
    const auth = { scheme: "sasl", username: "app", password: "old" } as const;
    await using rejected = await connect(secured.connectString, { logger: false, auth });
    await WorkerId.acquire(rejected, "/ids");
    saslUsers.app = "new";
    secured.dropConnections();
    expect(await rejected.closed).toMatchObject({ code: "AUTH_FAILED" });
    expect(await nonZero(losses)).toMatchObject(one("worker-id"));
  });
});

test("an export just after a freeze does not give up the session, which an unread response could still save", async () => {
  const { instrumentation } = exported;
  await client.create("/config", "{}");
  instrumentation.observeElection(new LeaderLatch(client, "/leader"));
  instrumentation.observeLocks({ path: "/lock" });
  instrumentation.observeConfig(await ConfigWatcher.open(client, "/config"));
  instrumentation.observeConfig(await ConfigTree.open(client, "/config"));
  instrumentation.observeRegistration(await EphemeralNode.keep(client, "/alive"));
  const lease = await new Mutex(client, "/lock").acquire();
  const giveUp = vi.spyOn(DeadlineMonitor.prototype, "finalizeIfPassed");
  block();
  await exported.metrics();
  expect(giveUp).not.toHaveBeenCalled();
  await lease.release();
});

describe("quorate.client.count", () => {
  const logIn = (password: string) =>
    connect(server.connectString, { logger: false, auth: { scheme: "sasl", username: "app", password } });
  const one = (state: string) => [{ attributes: { "quorate.client.state": state }, value: 1 }];

  test("counts one closed client after rejected logins, until a client connects", async () => {
    await client.close();
    expect(await nonZero("quorate.client.count")).toEqual([]);
    for (const password of ["old", "older"]) await expect(logIn(password)).rejects.toThrow(/sasl/);
    expect(await nonZero("quorate.client.count")).toEqual(one("closed"));
    client = await logIn("secret");
    expect(await nonZero("quorate.client.count")).toEqual(one("connected"));
  });

  test("does not count a rejected client while another client is open", async () => {
    await expect(logIn("old")).rejects.toThrow(/sasl/);
    expect(await nonZero("quorate.client.count")).toEqual(one("connected"));
  });
});
