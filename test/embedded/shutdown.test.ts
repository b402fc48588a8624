import { EventEmitter } from "node:events";
import { type Client, connect, wireDriver } from "@quorate/core";
import { drainOf } from "@quorate/core/internal";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { describe, expect, test, vi } from "vitest";
import { testLogger } from "../support/logger.ts";
import { sleep } from "../support/sleep.ts";
import { Link } from "../sweep/support/link.ts";
import { inVirtualTime, poll } from "../sweep/support/virtual-time.ts";

// shutdown-servers.extended.test.ts has the tests with real HTTP servers.

interface Context {
  readonly client: Client;
  readonly other: Client;
  /** The client's warnings and errors about the shutdown. */
  readonly logs: readonly string[];
  /** The steps of the servers and of the client, each with its time since the first `shutdown()` of this context. */
  readonly steps: readonly string[];
  readonly shutdown: Client["shutdown"];
  /** A server whose last request ends this long after `close()`, unless its connections are closed first. */
  readonly serve: (requestMs?: number) => FakeServer;
  readonly disconnect: () => void;
}

class FakeServer extends EventEmitter {
  listening = true;
  /** `close()` calls it, as that of Node.js does. */
  closeIdleConnections?: () => void;
  readonly #requestMs: number;
  readonly #record: (step: string) => void;
  #end: (() => void) | undefined;

  constructor(requestMs: number, record: (step: string) => void) {
    super();
    this.#requestMs = requestMs;
    this.#record = record;
  }

  close(callback: () => void): void {
    this.#record("close");
    this.listening = false;
    this.closeIdleConnections?.();
    const timer = setTimeout(callback, this.#requestMs);
    this.#end = () => {
      clearTimeout(timer);
      callback();
    };
  }

  closeAllConnections(): void {
    this.#record("closeAllConnections");
    this.#end?.();
  }
}

const forever = (): Promise<never> => new Promise(() => {});

/** Runs a test in virtual time, and checks that it leaves no timer. */
function virtual(body: (context: Context) => Promise<void>): () => Promise<void> {
  let server: EmbeddedServer;
  const play = async (): Promise<void> => {
    server = await EmbeddedServer.start({ listen: false });
    const link = new Link(server.transport, () => {});
    const logs: string[] = [];
    const log = (message: string): void => void (message.includes("shutdown") && logs.push(message));
    const logger = testLogger({ warn: log, error: log });
    const client = await connect(server.connectString, { driver: wireDriver({ transport: link }), logger });
    const other = await connect(server.connectString, { driver: wireDriver({ transport: server.transport }) });
    const steps: string[] = [];
    let startedAt: number | undefined;
    const record = (step: string): void =>
      void steps.push(`${step} ${Math.round(performance.now() - (startedAt ?? 0))}`);
    await body({
      client,
      other,
      logs,
      steps,
      shutdown: async (options) => {
        startedAt ??= performance.now();
        await client.shutdown(options);
        record(client.state);
      },
      serve: (requestMs = 0) => new FakeServer(requestMs, record),
      disconnect: () => {
        link.route = undefined;
        link.disconnect();
      },
    });
    await Promise.all([client.close(), other.close()]);
    await server.close();
    // A queue keeps its idle marker for 200 ms.
    await sleep(300);
    expect(vi.getTimerCount()).toBe(0);
  };
  return () => inVirtualTime({ play, describePending: () => "the test", stop: () => void server.close() });
}

/** Resolves when the job has started. */
async function startJob(client: Client, job: () => Promise<void>): Promise<void> {
  const queue = new Queue(client, "/jobs");
  await queue.put(1);
  await new Promise<void>((started) => {
    const run = (): Promise<void> => {
      started();
      return job();
    };
    queue.run(run).catch(() => {});
  });
}

const register = (client: Client) =>
  new ServiceRegistry(client).register({ name: "orders", address: "127.0.0.1", port: 8080 });

/** Emits a request whose handler calls `end()` immediately. The body takes `sendMs` to send. */
function respondSlowly(server: FakeServer, sendMs: number): void {
  const members = { headersSent: true, writableEnded: true };
  const response = Object.assign(new EventEmitter(), members);
  server.emit("request", { httpVersionMajor: 1 }, response);
  setTimeout(() => response.emit("close"), sendMs);
}

/** Shuts down a server, and returns how long after the call the server's idle connections were closed. */
async function idleCloseMs({ shutdown, serve }: Context, traffic: (server: FakeServer) => void): Promise<number> {
  const server = serve(3_000);
  const startedAt = performance.now();
  let closedAt = Number.NaN;
  server.closeIdleConnections = () => void (closedAt = performance.now());
  const done = shutdown({ httpServers: [server] });
  traffic(server);
  await done;
  return closedAt - startedAt;
}

const delayedLock = (client: Client): Mutex => new Mutex(client, "/delayed", { lockDelayMs: 1_005 });

/**
 * Lets a call get `delayedLock()` between the release of the client's last lock and the next poll of `shutdown()`.
 *
 * @returns the call's error, and the client's state when the call rejected
 */
async function acquireAfterLastRelease({ client, other, shutdown }: Context): Promise<unknown> {
  // The call has to wait for the lock delay, because the previous holder is evicted.
  await delayedLock(other).acquire();
  const [holder] = (await other.children("/delayed")).filter((name) => name.includes("-lock-"));
  await other.delete(`/delayed/${holder}`);
  const last = await new Mutex(client, "/last").acquire();
  const acquiring = delayedLock(client)
    .acquire()
    .catch((error: unknown) => ({ error, state: client.state }));
  const done = shutdown();
  await sleep(1_001);
  await last.release();
  await done;
  return acquiring;
}

describe("shutdown()", () => {
  const cases: Record<string, (context: Context) => Promise<void>> = {
    "closes the session immediately if there is no server, registration or job": async (context) => {
      await context.client.create("/alive", "", { mode: "ephemeral" });
      await context.shutdown();
      expect(context.steps).toEqual(["closed 0"]);
      expect(await context.other.exists("/alive")).toBeFalsy();
    },
    "waits for minDurationMs if there is only a registration": async ({ client, shutdown, steps }) => {
      await register(client);
      await shutdown();
      expect(steps).toEqual(["closed 5000"]);
    },
    "serves for minDurationMs without a registration, and then waits for the requests": async (context) => {
      await context.shutdown({ httpServers: [context.serve(700)] });
      expect(context.steps).toEqual(["close 5000", "closed 5700"]);
      expect(context.logs).toEqual([]);
    },
    "does not wait for minDurationMs if no server is listening": async ({ shutdown, serve, steps }) => {
      await shutdown({ httpServers: [Object.assign(serve(10), { listening: false })] });
      expect(steps).toEqual(["close 0", "closed 10"]);
    },
    "keeps serving until a job ends": async ({ client, shutdown, serve, steps }) => {
      await startJob(client, () => sleep(9_000));
      await shutdown({ httpServers: [serve(10)] });
      expect(steps).toEqual(["close 9000", "closed 9010"]);
    },
    "does not close a server while the body of an ended response is being sent": async ({ shutdown, serve, steps }) => {
      const server = serve(10);
      const done = shutdown({ httpServers: [server] });
      respondSlowly(server, 6_995);
      await done;
      expect(steps).toEqual(["close 7000", "closed 7010"]);
    },
    "keeps idle connections while a response that ended after close() is being sent": async (context) => {
      const traffic = (server: FakeServer): void => {
        setTimeout(() => server.emit("connection", new EventEmitter()), 4_990);
        setTimeout(() => respondSlowly(server, 1_000), 5_100);
      };
      expect(await idleCloseMs(context, traffic)).toBeCloseTo(6_100, -1);
    },
    "keeps idle connections until a new connection has had 250 ms for its first request": async (context) => {
      const traffic = (server: FakeServer): void => {
        setTimeout(() => server.emit("connection", new EventEmitter()), 4_990);
      };
      expect(await idleCloseMs(context, traffic)).toBeCloseTo(5_240, -1);
    },
    "releases a lock that arrives after the last hold has ended, and leaves no lock delay": async (context) => {
      await acquireAfterLastRelease(context);
      await expect(delayedLock(context.other).run(() => "held", { timeoutMs: 500 })).resolves.toBe("held");
    },
    "closes the client before it rejects a call whose lock arrives after the last hold has ended": async (context) => {
      expect(await acquireAfterLastRelease(context)).toMatchObject({
        error: { code: "CLOSED", message: "lock /delayed: the client has shut down" },
        state: "closed",
      });
    },
    "meets its deadline if a job, a response and a hook hang during an outage": async (context) => {
      await register(context.client);
      await startJob(context.client, forever);
      const server = context.serve(60_000);
      const close = (): Promise<never> => new Promise((resolve) => server.close(() => resolve(forever())));
      context.disconnect();
      await context.shutdown({ httpServers: [{ server, close }], timeoutMs: 8_000 });
      // close() stops reconnecting before its timeout.
      expect(context.steps).toEqual(["close 5000", "closeAllConnections 6000", "closed 7500"]);
      expect(context.logs).toEqual([
        "shutdown() is still waiting for a request, a holder or a close hook, and cuts any remaining HTTP connections, to end within 8000 ms",
      ]);
    },
    "closes the server of an application whose hook hangs before that": async ({ shutdown, serve, steps }) => {
      await shutdown({ httpServers: [{ server: serve(60_000), close: forever }] });
      expect(steps).toEqual(["close 26000", "closeAllConnections 26000", "closed 27000"]);
    },
    "closes the client if a server without closeAllConnections(), as of HTTP/2, hangs": async (context) => {
      const server = Object.assign(new EventEmitter(), { listening: true, close() {} });
      await context.shutdown({ httpServers: [server] });
      expect(context.steps).toEqual(["closed 26100"]);
    },
    "logs a hook that fails, and waits for the other servers": async ({ shutdown, serve, steps, logs }) => {
      const failing = { server: serve(), close: () => Promise.reject(new Error("failed")) };
      await shutdown({ httpServers: [failing, serve(700)] });
      expect(steps).toEqual(["close 5000", "closed 5700"]);
      expect(logs).toEqual(["shutdown() failed to close a server: failed"]);
    },
    "shortens a minDurationMs that exceeds timeoutMs": async ({ shutdown, serve, steps }) => {
      await shutdown({ httpServers: [serve(60_000)], timeoutMs: 800, minDurationMs: 60_000 });
      expect(steps).toEqual(["close 500", "closeAllConnections 600", "closed 600"]);
    },
    "waits for nothing if timeoutMs is 0": async ({ client, shutdown, serve, steps }) => {
      await startJob(client, forever);
      await shutdown({ httpServers: [serve(60_000)], timeoutMs: 0 });
      // A timer of 0 ms can take 1 ms.
      expect(steps.join()).toMatch(/^close \d,closeAllConnections \d,closed \d$/);
    },
    "waits for every job and request if timeoutMs is Infinity": async ({ client, shutdown, serve, steps }) => {
      await startJob(client, () => sleep(40_000));
      await shutdown({ httpServers: [serve(40_000)], timeoutMs: Number.POSITIVE_INFINITY });
      expect(steps).toEqual(["close 40000", "closed 80000"]);
    },
    "serves for minDurationMs if the client is already closed": async ({ client, shutdown, serve, steps }) => {
      await client.close();
      await shutdown({ httpServers: [serve(10)] });
      expect(steps).toEqual(["close 5000", "closed 5010"]);
    },
    "serves for minDurationMs if the client is already draining": async ({ client, shutdown, serve, steps }) => {
      await register(client);
      await client.drain({ minDurationMs: 6_000 });
      await shutdown({ httpServers: [serve(10)] });
      expect(steps).toEqual(["close 5000", "closed 5010"]);
    },
    "meets its deadline while an earlier close() waits for a server": async (context) => {
      context.disconnect();
      await poll(() => context.client.state === "suspended");
      void context.client.close({ timeoutMs: 60_000 });
      await context.shutdown({ timeoutMs: 1_000 });
      expect(context.steps).toEqual(["closed 1000"]);
    },
    "waits for the first call, and ignores the options of a second": async ({ shutdown, serve, steps, logs }) => {
      const server = serve(700);
      const httpServers = [server];
      await Promise.all([shutdown({ httpServers }), shutdown({ httpServers, timeoutMs: 0 }), shutdown()]);
      await shutdown({ httpServers });
      expect(steps).toEqual(["close 5000", ...Array.from({ length: 4 }, () => "closed 5700")]);
      expect(server.listenerCount("request")).toBe(1);
      expect(logs).toEqual([]);
    },
    "warns of a server that only a second call passes": async ({ shutdown, serve, logs }) => {
      const late = serve();
      await Promise.all([shutdown({ httpServers: [serve()] }), shutdown({ httpServers: [late] })]);
      expect([late.listening, late.listenerCount("request")]).toEqual([true, 0]);
      expect(logs).toEqual([expect.stringContaining("only the httpServers of its first call")]);
    },
    "runs once if the start of the drain calls it again": async ({ client, shutdown, serve, steps }) => {
      let second: Promise<void> | undefined;
      drainOf(client).signal.addEventListener("abort", () => void (second = shutdown()));
      await shutdown({ httpServers: [serve(10)] });
      await second;
      expect(steps).toEqual(["close 5000", "closed 5010", "closed 5010"]);
    },
    "lets the job that calls it finish": async ({ client, other, shutdown, steps }) => {
      let done: Promise<void> | undefined;
      await startJob(client, async () => {
        done = shutdown();
        await sleep(2_000);
        await client.create("/result", "");
      });
      await done;
      expect(steps).toEqual(["closed 2000"]);
      expect(await other.exists("/result")).toBeTruthy();
    },
    "meets its deadline if a job awaits it": async ({ client, shutdown, steps }) => {
      await startJob(client, shutdown.bind(undefined, {}));
      await shutdown();
      expect(steps).toEqual(["closed 25000", "closed 25000"]);
    },
  };
  test.for(Object.entries(cases).map(([title, body]) => [title, virtual(body)] as const))("%s", ([, run]) => run());
});
