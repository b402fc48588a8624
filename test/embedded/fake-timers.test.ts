import { connect, wireDriver } from "@quorate/core";
import { Mutex, Semaphore } from "@quorate/lock";
import { Schedule } from "@quorate/schedule";
import { EmbeddedServer } from "@quorate/testing";
import { afterEach, describe, expect, test, vi } from "vitest";
import { addStalledWaiter, lockNewKeys } from "../support/recipes/lock-shortcuts.ts";

const hourMs = 3_600_000;

afterEach(() => void vi.useRealTimers());

describe.for(["before", "after"])("with fake timers installed %s connect()", (when) => {
  async function open() {
    const server = await EmbeddedServer.start();
    if (when === "before") vi.useFakeTimers();
    const client = await connect(server.connectString);
    if (when === "after") vi.useFakeTimers();
    return { server, client, [Symbol.asyncDispose]: () => client.close().then(() => server.close()) };
  }

  test("the client keeps its session and its lease while time advances by hours, and after the timers are restored", async () => {
    await using scene = await open();
    const { server, client } = scene;
    const { id } = client.session;
    const mutex = new Mutex(client, "/lock");
    const lease = await mutex.acquire();
    await using _cache = await client.cache("/lock");
    const steps: (() => unknown)[] = [
      () => vi.advanceTimersByTime(hourMs),
      () => vi.advanceTimersByTimeAsync(hourMs),
      () => vi.setSystemTime(Date.now() + 24 * hourMs),
      () => vi.runAllTimers(),
      () => expect(vi.getTimerCount()).toBe(0),
      () => vi.useRealTimers(),
    ];
    for (const step of steps) {
      const reading = client.exists("/lock");
      await step();
      lease.assertHeld();
      await reading;
      expect(server.leaks()).toMatchObject({ sessions: [id], ephemerals: [{ sessionId: id }] });
    }
    await lease.release();
    expect(server.leaks().ephemerals).toEqual([]);
  });

  test("the client reconnects, retries and reports an expired session while time stands still", async () => {
    await using scene = await open();
    const { server, client } = scene;
    const lease = await new Mutex(client, "/lock").acquire();
    server.failNext({ op: "exists", path: "/lock", when: "before" });
    expect(await client.exists("/lock")).toBeTruthy();
    const lost = new Promise((resolve) => lease.signal.addEventListener("abort", resolve));
    server.expireSession(client.session.id);
    await lost;
    await new Mutex(client, "/lock").run(() => expect(server.leaks().ephemerals).toHaveLength(1));
  });

  test("an owner acquires its reentrant lock again after time has advanced by an hour", async () => {
    await using scene = await open();
    const mutex = new Mutex(scene.client, "/lock", { reentrant: true });
    await mutex.run(async () => {
      vi.advanceTimersByTime(hourMs);
      await mutex.run((inner) => inner.assertHeld());
      expect(scene.server.leaks().ephemerals).toHaveLength(1);
    });
  });

  test("a mutex with a predicted directory is acquired while time stands still", async () => {
    await using scene = await open();
    await lockNewKeys(scene.client, "/locks");
    await new Mutex(scene.client, "/locks/key").acquire({ timeoutMs: hourMs });
    expect(await scene.client.children("/locks/key")).toHaveLength(1);
    expect(vi.getTimerCount()).toBe(0);
  });

  test("a semaphore admits calls out of turn while time stands still", async () => {
    await using scene = await open();
    await addStalledWaiter(scene.client, "/limit", 5);
    const semaphore = new Semaphore(scene.client, "/limit", { limit: 5 });
    await Promise.all([1, 2, 3].map(() => semaphore.acquire({ timeoutMs: hourMs })));
    expect(await semaphore.holders()).toHaveLength(3);
  });

  test("a schedule runs in real time", async () => {
    await using scene = await open();
    vi.advanceTimersByTime(hourMs);
    const stop = new AbortController();
    const schedule = new Schedule(scene.client, "/schedule", { every: "1s" });
    await schedule.run(() => stop.abort(), { signal: stop.signal });
    expect(await schedule.history()).toHaveLength(1);
  });

  test("timeoutMs expires when the test advances fake time past it, or otherwise in real time", async () => {
    await using scene = await open();
    await new Mutex(scene.client, "/lock").acquire();
    const other = new Mutex(scene.client, "/lock");
    await expect(other.acquire({ timeoutMs: 20 })).rejects.toMatchObject({ code: "TIMEOUT" });
    const acquiring = other.acquire({ timeoutMs: hourMs }).catch((error: unknown) => error);
    await vi.advanceTimersByTimeAsync(hourMs);
    expect(await acquiring).toMatchObject({ code: "TIMEOUT" });
  });
});

test("fake timers that are installed before EmbeddedServer.start() expire its sessions and end leases", async () => {
  vi.useFakeTimers();
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { sessionTimeoutMs: 10_000 });
  const lease = await new Mutex(client, "/lock").acquire();
  await using _cache = await client.cache("/lock");
  server.freeze();
  await vi.advanceTimersByTimeAsync(60_000);
  expect(lease.signal.aborted).toBe(true);
  server.thaw();
  expect(server.leaks().ephemerals).toEqual([]);
  vi.useRealTimers();
});

test("connect() succeeds if fake time advances by an hour meanwhile", async () => {
  await using server = await EmbeddedServer.start();
  vi.useFakeTimers();
  const connecting = connect(server.connectString);
  vi.advanceTimersByTime(hourMs);
  await using client = await connecting;
  expect(server.leaks().sessions).toEqual([client.session.id]);
});

test("fake timers drive a client and a server without sockets, after all others have closed", async () => {
  {
    await using listening = await EmbeddedServer.start();
    await using _client = await connect(listening.connectString);
    listening.freeze();
    await expect(connect(listening.connectString, { connectTimeoutMs: 20 })).rejects.toThrow("failed to connect");
    listening.thaw();
  }
  vi.useFakeTimers();
  await using server = await EmbeddedServer.start({ listen: false });
  await using client = await connect("embedded:1", { driver: wireDriver({ transport: server.transport }) });
  const lease = await new Mutex(client, "/lock").acquire();
  await vi.advanceTimersByTimeAsync(60_000);
  lease.assertHeld();
  server.freeze();
  await vi.advanceTimersByTimeAsync(60_000);
  expect(lease.signal.aborted).toBe(true);
  server.thaw();
  expect(server.leaks().ephemerals).toEqual([]);
  vi.useRealTimers();
});
