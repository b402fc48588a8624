import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { Client } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import type { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { waitForContenders } from "../../../../test/support/lock-queue.ts";
import { skipWithout } from "../../../../test/support/platform.ts";
import { useClient } from "../../../../test/support/use-server.ts";
import { Call, call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let directory: string;

useClient((scene) => {
  ({ server, client, directory } = scene);
});

/** Runs a script under the lock. It ignores SIGTERM but records it, and exits with status 0 after `finish()`. */
async function hold(path: string, ...flags: string[]): Promise<Holder> {
  skipWithout("POSIX commands");
  const file = join(directory, path);
  const script = `exec 2>/dev/null; trap 'touch "$0.term"' TERM; touch "$0"; while test -e "$0"; do sleep 0.05; done`;
  const running = new Call(["lock", path, ...flags, "--", "sh", "-c", script, file], server);
  await eventually(() => existsSync(file));
  return { running, isSignalled: () => existsSync(`${file}.term`), finish: () => rm(file) };
}

interface Holder {
  readonly running: Call;
  isSignalled(): boolean;
  finish(): Promise<void>;
}

test.each([
  ["/warned", []],
  ["/warned-try", ["--try", "--quiet"]],
])("lock %s %j warns about a release request, and lets its command finish", async (path, flags) => {
  const { running, isSignalled, finish } = await hold(path, ...flags);
  try {
    await new Mutex(client, path).revoke();
    await running.says(`warning: a release of ${path} was requested; the command continues`);
    expect(await client.children(path)).toHaveLength(1);
  } finally {
    await finish();
  }
  expect(await running.result).toMatchObject({ status: 0 });
  expect(isSignalled()).toBe(false);
});

test("lock --revocable stops its command on a release request, and holds the lock until it has exited", async () => {
  const { running, isSignalled, finish } = await hold("/revocable", "--revocable", "--kill-after", "1h");
  const mutex = new Mutex(client, "/revocable");
  try {
    await mutex.revoke();
    await eventually(isSignalled);
    expect(await mutex.tryAcquire()).toBeUndefined();
  } finally {
    await finish();
  }
  const { status, stderr } = await running.result;
  expect(status).toBe(123);
  expect(stderr).toContain("warning: a release of /revocable was requested; stopping the command\n");
  expect(stderr).toContain("quorate: /revocable was revoked while the command ran\n");
  expect(await mutex.holder()).toBeUndefined();
});

test("lock --revocable kills a command that ignores SIGTERM, and the waiter acquires the lock", async () => {
  const { running } = await hold("/killed", "--revocable", "--kill-after", "1ms", "--json");
  const mutex = new Mutex(client, "/killed");
  const waiting = mutex.acquire();
  await waitForContenders(client, "/killed", 2);
  await mutex.revoke();
  await using _next = await waiting;
  expect(await running.result).toMatchObject({ status: 123, stderr: expect.stringContaining('"code":"LEASE_LOST"') });
});

test.each([[["--shared"]], [["-n", "2"]]])("lock rejects --revocable with %j", async (flags) => {
  expect(await call(["lock", "/rejected", "--revocable", ...flags, "--", "true"], server)).toMatchObject({
    status: 2,
    stderr: expect.stringContaining("cannot be used with"),
  });
});
