import { afterEach, beforeEach, describe, expect, jest, test } from "@jest/globals";

const hourMs = 3_600_000;

/** Loads the packages again, so that a test decides whether the fakes come first. */
async function load() {
  jest.resetModules();
  const { connect, wireDriver } = await import("@quorate/core");
  const { Mutex, Semaphore } = await import("@quorate/lock");
  const { EmbeddedServer } = await import("@quorate/testing");
  return { connect, wireDriver, Mutex, Semaphore, EmbeddedServer };
}

afterEach(() => void jest.useRealTimers());

// "import" comes first: only the first copy of the packages in a test file looks for the real timers.
describe.each(["import", "connect()", "acquire()"])("with fake timers installed before %s", (moment) => {
  let quorate: Awaited<ReturnType<typeof load>>;
  let server: import("@quorate/testing").EmbeddedServer;
  let client: import("@quorate/core").Client;

  beforeEach(async () => {
    if (moment === "import") jest.useFakeTimers();
    quorate = await load();
    jest.useRealTimers();
    server = await quorate.EmbeddedServer.start();
    if (moment !== "acquire()") jest.useFakeTimers();
    client = await quorate.connect(server.connectString);
    if (moment === "acquire()") jest.useFakeTimers();
  });

  afterEach(async () => {
    await client.close();
    await server.close();
  });

  test("the client keeps its session and its lease while time advances by hours, and after the timers are restored", async () => {
    const { id } = client.session;
    const lease = await new quorate.Mutex(client, "/lock").acquire();
    const steps: (() => unknown)[] = [
      () => jest.advanceTimersByTime(hourMs),
      () => jest.advanceTimersByTimeAsync(hourMs),
      () => jest.runAllTimers(),
      () => jest.useRealTimers(),
    ];
    for (const step of steps) {
      const reading = client.exists("/lock");
      await step();
      lease.assertHeld();
      await reading;
      expect(server.leaks()).toMatchObject({ sessions: [id], ephemerals: [{ sessionId: id }] });
    }
    await lease.release();
    expect(server.leaks().ephemerals).toHaveLength(0);
  });

  test("the client reconnects and retries while time stands still", async () => {
    await client.create("/a");
    server.failNext({ op: "exists", path: "/a", when: "before" });
    expect(await client.exists("/a")).toBeTruthy();
  });

  test("mutexes with predicted directories are acquired while time stands still", async () => {
    for (const key of [1, 2, 3, 4, 5]) await new quorate.Mutex(client, `/locks/${key}`).acquire();
    expect(server.leaks().ephemerals).toHaveLength(5);
  });

  test("a semaphore admits calls together while time stands still", async () => {
    const semaphore = new quorate.Semaphore(client, "/limit", { limit: 20 });
    await Promise.all(Array.from({ length: 10 }, () => semaphore.acquire()));
    expect(await semaphore.holders()).toHaveLength(10);
  });

  test("timeoutMs ends a call when the test advances past it", async () => {
    await new quorate.Mutex(client, "/lock").acquire();
    const acquiring = new quorate.Mutex(client, "/lock")
      .acquire({ timeoutMs: hourMs })
      .catch((error: unknown) => error);
    await jest.advanceTimersByTimeAsync(hourMs);
    expect(await acquiring).toMatchObject({ code: "TIMEOUT" });
  });

  test("a recipe from after jest.resetModules() works with the old client", async () => {
    const { Mutex } = await load();
    expect(Mutex).not.toBe(quorate.Mutex);
    await new Mutex(client, "/new/lock").run((lease) => {
      jest.advanceTimersByTime(hourMs);
      lease.assertHeld();
      expect(server.leaks().ephemerals).toHaveLength(1);
    });
    expect(server.leaks().ephemerals).toHaveLength(0);
  });
});

test("calls complete while time stands still if fake timers are installed before the server starts", async () => {
  jest.useFakeTimers();
  const { connect, Mutex, EmbeddedServer } = await load();
  const server = await EmbeddedServer.start();
  const client = await connect(server.connectString);
  expect(await Promise.all([1, 2].map((n) => new Mutex(client, "/lock").run(() => n)))).toEqual([1, 2]);
  await client.close();
  expect(server.leaks().sessions).toHaveLength(0);
  await server.close();
});

test("fake timers drive a client and a server without sockets", async () => {
  const { connect, wireDriver, Mutex, EmbeddedServer } = await load();
  jest.useFakeTimers();
  const server = await EmbeddedServer.start({ listen: false });
  const client = await connect("embedded:1", { driver: wireDriver({ transport: server.transport }) });
  const lease = await new Mutex(client, "/lock").acquire();
  await jest.advanceTimersByTimeAsync(60_000);
  lease.assertHeld();
  server.freeze();
  await jest.advanceTimersByTimeAsync(60_000);
  expect(lease.signal.aborted).toBe(true);
  server.thaw();
  expect(server.leaks().ephemerals).toHaveLength(0);
  jest.useRealTimers();
  await client.close();
  await server.close();
});
