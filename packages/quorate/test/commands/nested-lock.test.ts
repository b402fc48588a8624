import type { Client, Lease } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import type { EmbeddedServer } from "@quorate/testing";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { waitForContenders } from "../../../../test/support/recipes/lock-queue.ts";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { Call, call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let other: Client;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  client = await zookeeper.open();
  other = await zookeeper.open();
});
beforeEach(() => skipWithout("POSIX commands"));
afterEach(() => void vi.unstubAllEnvs());

/** Sets the variables that a job inherits. */
function enterJob(path: string, { fencingToken }: Pick<Lease, "fencingToken">): void {
  vi.stubEnv("QUORATE_PATH", path);
  vi.stubEnv("QUORATE_FENCING_TOKEN", String(fencingToken));
}

const rejected = { status: 125, stderr: expect.stringMatching(/held by the job .* unset QUORATE_FENCING_TOKEN/) };

test.each([
  ["mutex", [], rejected],
  ["mutex", ["--try"], rejected],
  ["mutex", ["--shared"], rejected],
  ["writer", ["--shared"], rejected],
  ["reader", ["--write"], rejected],
  ["reader", [], rejected],
  ["reader", ["--shared"], { status: 0 }],
  ["only-permit", ["-n", "1"], rejected],
  ["first-permit", ["-n", "2"], { status: 0 }],
] as const)(
  "in a job that holds the %s, lock %j fails with 125 only if the job blocks it",
  async (held, flags, result) => {
    const path = `/${held}${flags.join("")}`;
    const { read: reader, write: writer } = new ReadWriteLock(client, path);
    const locks = {
      reader,
      writer,
      mutex: new Mutex(client, path),
      "only-permit": new Semaphore(client, path, { limit: 1 }),
      "first-permit": new Semaphore(client, path, { limit: 2 }),
    };
    await using lease = await locks[held].acquire();
    enterJob(path, lease);
    expect(await call(["lock", path, ...flags, "--", "true"], server)).toMatchObject(result);
  },
);

test("lock --shared fails with 125 in a reader's job if a writer waits for that job", async () => {
  const lease = await new ReadWriteLock(client, "/rw").read.acquire();
  const writing = new ReadWriteLock(other, "/rw").write.run(() => {});
  await waitForContenders(client, "/rw", 2);
  enterJob("/rw", lease);
  expect(await call(["lock", "/rw", "--shared", "--", "true"], server)).toMatchObject(rejected);
  await Promise.all([lease.release(), writing]);
});

test("lock -n 2 waits in a job that holds one permit, because the other holder can release its own", async () => {
  await using own = await new Semaphore(client, "/permits", { limit: 2 }).acquire();
  const second = await new Semaphore(other, "/permits", { limit: 2 }).acquire();
  enterJob("/permits", own);
  const running = new Call(["lock", "/permits", "-n", "2", "--", "true"], server);
  await waitForContenders(client, "/permits/locks", 1);
  await second.release();
  expect(await running.result).toMatchObject({ status: 0 });
});

test("lock ignores the variables of a job that no longer holds the lock", async () => {
  enterJob("/later", { fencingToken: 1n });
  expect(await call(["lock", "/later", "--", "true"], server)).toMatchObject({ status: 0 });
  const lease = await new Mutex(client, "/later").acquire();
  const running = new Call(["lock", "/later", "--", "true"], server);
  await waitForContenders(client, "/later", 2);
  await lease.release();
  expect(await running.result).toMatchObject({ status: 0 });
});

test("lead fails with 125 in the job of the election's leader, and runs after that term", async () => {
  for await (const term of new LeaderLatch(client, "/election").terms()) {
    enterJob("/election", term);
    expect(await call(["lead", "/election", "--", "true"], server)).toMatchObject(rejected);
    break;
  }
  expect(await call(["lead", "/election", "--", "true"], server)).toMatchObject({ status: 0 });
});
