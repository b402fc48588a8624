import { connect, type Driver, wireDriver } from "@quorate/core";
import { Mutex, Semaphore } from "@quorate/lock";
import { afterAll, beforeAll, expect, inject, test } from "vitest";
import { netTransport } from "../../../packages/core/src/transport/net-transport.ts";
import { waitForContenders } from "../../support/recipes/lock-queue.ts";
import { ownPath } from "../../support/servers/own-path.ts";

const { connectString } = inject("zookeeper");
const sessionTimeoutMs = 1_000;
/** Past the local deadline, which is a quarter of the timeout before the servers' deadline. */
const blockedMs = 900;

let observer: Awaited<ReturnType<typeof connect>>;

beforeAll(async () => {
  observer = await connect(connectString);
});

afterAll(async () => {
  await observer?.close();
});

/**
 * A driver that blocks the event loop right after it sends the first request that contains `path`. When the process
 * resumes, the responses have arrived and the session's deadline has passed, but no timer has fired yet.
 */
function blockedAfter(path: string): { readonly driver: Driver; readonly wasBlocked: () => boolean } {
  let wasBlocked = false;
  const driver = wireDriver({
    transport: {
      ...netTransport,
      connect(target, events) {
        const stream = netTransport.connect(target, events);
        return {
          get queuedBytes() {
            return stream.queuedBytes;
          },
          write(bytes) {
            stream.write(bytes);
            if (wasBlocked || !Buffer.from(bytes).includes(path)) return;
            wasBlocked = true;
            Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, blockedMs);
          },
          destroy: () => stream.destroy(),
        };
      },
    },
  });
  return { driver, wasBlocked: () => wasBlocked };
}

/** Creates the lock's directories in advance, so that the first responses are those of the enqueue. */
async function preparedPath(): Promise<string> {
  const path = `${await ownPath(observer)}/lock`;
  for (const directory of ["locks", "leases"]) await observer.create(`${path}/${directory}`, null, { parents: true });
  return path;
}

test.each(["semaphore", "mutex with a delay"] as const)(
  "acquire() of a %s succeeds in a new session if the deadline passes during the call",
  async (kind) => {
    const path = await preparedPath();
    const { driver, wasBlocked } = blockedAfter("lock-");
    await using client = await connect(connectString, { driver, sessionTimeoutMs });
    const { id } = client.session;
    const lock =
      kind === "semaphore" ? new Semaphore(client, path, { limit: 1 }) : new Mutex(client, path, { lockDelayMs: 1 });
    const lease = await lock.acquire();
    expect(wasBlocked()).toBe(true);
    expect(client.session.id).not.toBe(id);
    lease.assertHeld();
    await lease.release();
    await waitForContenders(observer, kind === "semaphore" ? `${path}/locks` : path, 0);
  },
);

test.each(["semaphore", "mutex with a delay"] as const)(
  "tryAcquire() of a %s rejects with SESSION_EXPIRED if the deadline passes during the call",
  async (kind) => {
    const path = await preparedPath();
    const { driver } = blockedAfter(kind === "semaphore" ? "lease-" : "lock-");
    await using client = await connect(connectString, { driver, sessionTimeoutMs });
    const lock =
      kind === "semaphore" ? new Semaphore(client, path, { limit: 1 }) : new Mutex(client, path, { lockDelayMs: 1 });
    await expect(lock.tryAcquire()).rejects.toMatchObject({ code: "SESSION_EXPIRED" });
    await waitForContenders(observer, kind === "semaphore" ? `${path}/leases` : path, 0);
  },
);
