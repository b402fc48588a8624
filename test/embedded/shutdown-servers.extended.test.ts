import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import { type AddressInfo, createConnection, type Server } from "node:net";
import { text } from "node:stream/consumers";
import { setImmediate as nextImmediate } from "node:timers/promises";
import { getRequestListener, serve } from "@hono/node-server";
import { type Client, connect, InvalidArgumentError, type ShutdownOptions } from "@quorate/core";
import { drainOf } from "@quorate/core/internal";
import { EmbeddedServer } from "@quorate/testing";
import express from "express";
import { fastify } from "fastify";
import { Hono } from "hono";
import { streamSSE } from "hono/streaming";
import Koa from "koa";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { testLogger } from "../support/logger.ts";
import { certificateFor } from "../support/security/certificates.ts";

// shutdown.test.ts checks the deadlines in virtual time.

const host = "127.0.0.1";
const keyPair = await certificateFor(host);
let zookeeper: EmbeddedServer;
let client: Client;
let logs: string[];

beforeEach(async () => {
  zookeeper = await EmbeddedServer.start();
  logs = [];
  const log = (message: string): void => void (message.includes("shutdown") && logs.push(message));
  client = await connect(zookeeper.connectString, { logger: testLogger({ warn: log, error: log }) });
});

afterEach(async () => {
  await client.close();
  await zookeeper.close();
});

type Handler = (path: string) => Promise<string>;
type Closable = NonNullable<ShutdownOptions["httpServers"]>[number];

function listenerOf(handle: Handler): http.RequestListener {
  return ({ url = "" }, response) => void handle(url).then((body) => response.end(body));
}

async function listening<T extends Server>(server: T): Promise<{ closable: T; server: T }> {
  await once(server, "listening");
  return { closable: server, server };
}

/** The return type checks that `shutdown()` accepts each framework's own type. */
const frameworks: Record<string, (handle: Handler) => Promise<{ closable: Closable; server: Server }>> = {
  "node:http": (handle) => listening(http.createServer(listenerOf(handle)).listen(0, host)),
  "node:https": (handle) => listening(https.createServer(keyPair, listenerOf(handle)).listen(0, host)),
  Express: (handle) => {
    const app = express().use(({ path }, response) => void handle(path).then((body) => response.send(body)));
    return listening(app.listen(0, host));
  },
  Koa: (handle) => {
    const app = new Koa().use(async (context) => {
      context.body = await handle(context.path);
    });
    return listening(app.listen(0, host));
  },
  Hono: (handle) => {
    const app = new Hono().get("*", async (context) => context.text(await handle(context.req.path)));
    return listening(serve({ fetch: app.fetch, hostname: host, port: 0, overrideGlobalObjects: false }));
  },
  Fastify: async (handle) => {
    const app = fastify().get("/*", ({ url }) => handle(url));
    await app.listen({ host, port: 0 });
    return { closable: app, server: app.server };
  },
};

/** A caller with keep-alive connections. Its requests resolve with the body and the `connection` header. */
function callerOf(server: Server): (path: string) => Promise<string> {
  const { port } = server.address() as AddressInfo;
  const protocol = server instanceof https.Server ? https : http;
  const agent = new protocol.Agent({ keepAlive: true, ca: keyPair.cert });
  onTestFinished(() => agent.destroy());
  return async (path) => {
    const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
      protocol.get({ host, port, path, agent }, resolve).on("error", reject);
    });
    return `${await text(response)} ${response.headers.connection}`;
  };
}

function gate(): { readonly opened: Promise<void>; open(): void } {
  let open = (): void => {};
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open };
}

describe.for(Object.entries(frameworks))("shutdown() with %s", ([, start]) => {
  test("ends keep-alive during the drain, and closes the session after the last request", async () => {
    const [arrived, released] = [gate(), gate()];
    const { closable, server } = await start(async (path) => {
      if (path !== "/slow") return "ok";
      arrived.open();
      await released.opened;
      return client.create("/written", "").then(() => "written");
    });
    const get = callerOf(server);
    const slow = get("/slow");
    await arrived.opened;
    expect(await get("/")).toBe("ok keep-alive");

    const endJob = drainOf(client).track("a job");
    const done = client.shutdown({ httpServers: [closable], minDurationMs: 0, timeoutMs: Number.POSITIVE_INFINITY });
    // The first request uses the old connection, and the second a new one.
    expect([await get("/"), await get("/")]).toEqual(["ok close", "ok close"]);
    endJob();
    await expect.poll(() => server.listening).toBe(false);
    released.open();
    expect(await slow).toMatch(/^written /);
    await done;
    expect([client.state, logs]).toEqual(["closed", []]);
  });

  test("closes the connection of a request that hangs, here because it awaits the shutdown", async () => {
    const { closable, server } = await start(async () => {
      await client.shutdown({ httpServers: [closable], timeoutMs: 200 });
      return "too late";
    });
    await expect(callerOf(server)("/")).rejects.toMatchObject({ code: "ECONNRESET" });
    await client.closed;
    expect(server.listening).toBe(false);
  });
});

describe("shutdown()", () => {
  test("lets the request that calls it finish", async () => {
    const { server } = await listening(http.createServer().listen(0, host));
    server.on("request", (_, response) => {
      void client.shutdown({ httpServers: [server], minDurationMs: 0 });
      void client.create("/written", "").then(() => response.end("written"));
    });
    expect(await callerOf(server)("/")).toMatch(/^written /);
    await client.closed;
    expect(logs).toEqual([]);
  });

  test("runs the hooks of Fastify once, before it closes the session", async () => {
    const calls: string[] = [];
    const app = fastify()
      .addHook("preClose", async () => void calls.push(`preClose ${client.state}`))
      .addHook("onClose", async () => void calls.push(`onClose ${client.state}`));
    await app.listen({ host, port: 0 });
    const options = { httpServers: [app], minDurationMs: 0 };
    await Promise.all([client.shutdown(options), client.shutdown(options)]);
    expect([calls, logs]).toEqual([["preClose connected", "onClose connected"], []]);
  });

  test("runs the onClose hooks of Fastify once although a WebSocket stays open", async () => {
    const calls: string[] = [];
    const app = fastify().addHook("onClose", async () => void calls.push(`onClose ${client.state}`));
    await app.listen({ host, port: 0 });
    const upgraded = once(app.server, "upgrade");
    const caller = createConnection((app.server.address() as AddressInfo).port, host);
    onTestFinished(() => void caller.destroy());
    caller.write("GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n");
    const [, socket] = await upgraded;
    const closed = once(app.server, "close").then(() => calls.push("close event"));
    await client.shutdown({ httpServers: [app], minDurationMs: 0, timeoutMs: 4_000 });
    expect(calls).toEqual(["onClose connected"]);
    socket.destroy();
    await closed;
    expect(calls).toEqual(["onClose connected", "close event"]);
  });

  test("accepts servers that never listened or are already closed", async () => {
    const { server } = await listening(http.createServer().listen(0, host));
    await once(server.close(), "close");
    const app = fastify();
    await app.listen({ host, port: 0 });
    await app.close();
    await client.shutdown({ httpServers: [http.createServer(), server, fastify(), app] });
    expect([client.state, logs]).toEqual(["closed", []]);
  });

  test("leaves a response alone if an earlier listener has sent its headers", async () => {
    const { server } = await listening(http.createServer().listen(0, host));
    const endJob = drainOf(client).track("a job");
    const done = client.shutdown({ httpServers: [server], minDurationMs: 0 });
    server.prependListener("request", (_, response) => response.end("early"));
    expect(await callerOf(server)("/")).toBe("early keep-alive");
    endJob();
    await done;
  });

  test("keeps the process alive while it waits", async () => {
    await client.close();
    const { server } = await listening(http.createServer().listen(0, host).unref());
    const countTimers = (): number => process.getActiveResourcesInfo().filter((type) => type === "Timeout").length;
    const before = countTimers();
    const done = client.shutdown({ httpServers: [server], minDurationMs: 10 });
    expect(countTimers()).toBe(before + 1);
    await done;
  });

  test("installs no signal handler", async () => {
    const before = process.eventNames().map((name) => [name, process.listenerCount(name)]);
    const done = client.shutdown({ httpServers: [http.createServer()] });
    expect(process.eventNames().map((name) => [name, process.listenerCount(name)])).toEqual(before);
    await done;
  });

  test.for([
    ["an Express app", express(), "an object"],
    ["a Koa app", new Koa(), "an object"],
    ["a Hono app", new Hono(), "an object"],
    ["undefined", undefined, "undefined"],
  ] as const)("rejects %s as a server before it changes anything", async ([, wrong, described]) => {
    const server = http.createServer();
    // @ts-expect-error -- the types reject it too
    const rejected = client.shutdown({ httpServers: [server, wrong] });
    await expect(rejected).rejects.toThrow(InvalidArgumentError);
    await expect(rejected).rejects.toThrow(
      `httpServers[1] must be an HTTP server, such as the result of app.listen(), or a Fastify instance, got ${described}`,
    );
    expect([server.listenerCount("request"), drainOf(client).signal.aborted]).toEqual([0, false]);
    await client.shutdown();
    expect(client.state).toBe("closed");
  });

  test.for([{ timeoutMs: -1 }, { minDurationMs: Number.NaN }, { servers: [] }])("rejects %o", async (options) => {
    await expect(client.shutdown(options as ShutdownOptions)).rejects.toThrow(InvalidArgumentError);
    expect(drainOf(client).signal.aborted).toBe(false);
  });
});

test("shutdown() does not cut a large body that is still being sent when the drain ends", async () => {
  const body = Buffer.alloc(32 * 1024 * 1024);
  const { server } = await listening(http.createServer((_, response) => response.end(body)).listen(0, host));
  const finishJob = drainOf(client).track("a job");
  const stopping = client.shutdown({ httpServers: [server], minDurationMs: 0, timeoutMs: 120_000 });
  const { port } = server.address() as AddressInfo;
  const [response] = (await once(http.get({ host, port, agent: false }), "response")) as [http.IncomingMessage];
  finishJob();
  await client.drain();
  await client.exists("/");
  expect((await text(response)).length).toBe(body.length);
  await stopping;
});

test("the disposal of the client waits for a shutdown() that is serving", async () => {
  const server = http.createServer((_, response) => {
    void client.exists("/").then(
      () => response.end("ok"),
      () => response.end("closed"),
    );
  });
  await listening(server.listen(0, host));
  const finishJob = drainOf(client).track("a job");
  void client.shutdown({ httpServers: [server], minDurationMs: 0, timeoutMs: 120_000 });
  const disposing = client[Symbol.asyncDispose]();
  const { port } = server.address() as AddressInfo;
  const [response] = (await once(http.get({ host, port, agent: false }), "response")) as [http.IncomingMessage];
  expect(await text(response)).toBe("ok");
  finishJob();
  await disposing;
  expect([client.state, server.listening]).toEqual(["closed", false]);
});

describe("shutdown() sends `connection: close` and both cookies", () => {
  const cookies = ["a=1", "b=2"];
  const headers = Object.freeze({ Connection: "keep-alive", "Set-Cookie": cookies, Vary: "connection" });
  const otherPairs = [...cookies.map((cookie) => ["Set-Cookie", cookie]), ["Vary", "connection"]];
  const pairs = [["Connection", "keep-alive"], ...otherPairs];
  const body = "data: ok\n\n";

  function setHeaders(response: http.ServerResponse): http.ServerResponse {
    for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
    return response;
  }

  async function responseInDrain(listener: http.RequestListener): Promise<unknown> {
    const { server } = await listening(http.createServer(listener).listen(0, host));
    const { port } = server.address() as AddressInfo;
    const endJob = drainOf(client).track("a job");
    const done = client.shutdown({ httpServers: [server], minDurationMs: 0, timeoutMs: 120_000 });
    const agent = new http.Agent({ keepAlive: true });
    try {
      const [response] = (await once(http.get({ host, port, agent }), "response")) as [http.IncomingMessage];
      return { ...response.headers, body: await text(response) };
    } finally {
      agent.destroy();
      endJob();
      await done;
    }
  }

  const expected = { connection: "close", "set-cookie": cookies, vary: "connection", body };
  const handlers: Record<string, (response: http.ServerResponse) => unknown> = {
    "sets keep-alive with setHeader()": setHeaders,
    "sets keep-alive, and passes other headers to writeHead()": (response) =>
      setHeaders(response).writeHead(200, ["Age", "1"]),
    "passes keep-alive to writeHead() in an object": (response) => response.writeHead(200, headers),
    "passes keep-alive to writeHead() after a status message": (response) => response.writeHead(200, "Fine", headers),
    "passes keep-alive to writeHead() in a flat list": (response) => response.writeHead(200, pairs.flat()),
    "passes keep-alive to writeHead() in a list of pairs": (response) => response.writeHead(200, pairs),
    "forwards raw headers without keep-alive": (response) => response.writeHead(200, otherPairs.flat()),
    "removes the connection header": (response) => setHeaders(response).removeHeader("connection"),
  };

  test.for(Object.entries(handlers))("if the handler %s", async ([, prepare]) => {
    const received = await responseInDrain((_, response) => {
      try {
        prepare(response);
        response.end(body);
      } catch (error) {
        response.end(String(error));
      }
    });
    expect(received).toMatchObject(expected);
  });

  function honoListener(app: Hono): http.RequestListener {
    const listener = getRequestListener(app.fetch, { overrideGlobalObjects: false });
    return (request, response) => void listener(request, response);
  }

  test("if a Hono handler returns streamSSE()", async () => {
    const app = new Hono().get("/", (context) => {
      for (const [name = "", value] of otherPairs) context.header(name, value, { append: true });
      return streamSSE(context, (stream) => stream.writeSSE({ data: "ok" }));
    });
    expect(await responseInDrain(honoListener(app))).toMatchObject(expected);
  });

  test("if a Hono handler returns the result of fetch()", async () => {
    await using upstream = http.createServer((_, response) => setHeaders(response).end(body));
    await listening(upstream.listen(0, host));
    const app = new Hono().get("/", () => fetch(`http://${host}:${(upstream.address() as AddressInfo).port}/`));
    expect(await responseInDrain(honoListener(app))).toMatchObject(expected);
  });
});

// server.close() resets such connections in Node.js 26, on which test/runtimes/shutdown.test.ts runs this file.
describe("shutdown() serves the first request of a connection", () => {
  /** Resolves when the server has accepted the connection. `send()` resolves with the raw response, or the error. */
  async function openConnection(server: Server): Promise<{ send(): Promise<string> }> {
    const socket = createConnection((server.address() as AddressInfo).port, host);
    onTestFinished(() => void socket.destroy());
    const response = text(socket).catch(String);
    await Promise.all([once(server, "connection"), once(socket, "connect")]);
    return {
      send() {
        socket.write("POST / HTTP/1.1\r\nHost: orders\r\nContent-Length: 0\r\n\r\n");
        return response;
      },
    };
  }

  const served = /^HTTP\/1.1 200 .*connection: close.*paid$/is;
  let server: http.Server;

  beforeEach(async () => {
    ({ server } = await listening(http.createServer((_, response) => response.end("paid")).listen(0, host)));
  });

  test("if it has arrived but is unread when the server closes", async () => {
    const connection = await openConnection(server);
    let response: Promise<string> | undefined;
    const close = (): Promise<unknown> => {
      response = connection.send();
      return once(server.close(), "close");
    };
    // By then, the 250 ms that a new connection has for its request are over.
    await client.shutdown({ httpServers: [{ server, close }], minDurationMs: 300, timeoutMs: 120_000 });
    expect(await response).toMatch(served);
  });

  test("that was accepted at the end of the drain, if it arrives 200 ms after the server closes", async () => {
    // Quorate ignores fake timers while it has sockets of its own.
    await client.close();
    await zookeeper.close();
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
    onTestFinished(() => void vi.useRealTimers());

    const done = client.shutdown({ httpServers: [server], minDurationMs: 1_000 });
    await vi.advanceTimersByTimeAsync(999);
    const connection = await openConnection(server);
    await vi.advanceTimersByTimeAsync(201);
    await nextImmediate();
    expect(server.listening).toBe(false);
    expect(await connection.send()).toMatch(served);
    await done;
  });

  test("without keeping idle connections open for one that has had its response", async () => {
    await client.close();
    await zookeeper.close();
    await callerOf(server)("/");
    // With a frozen clock, the time that a new connection has never ends.
    vi.useFakeTimers({ toFake: ["performance"] });
    onTestFinished(() => void vi.useRealTimers());
    const closeIdle = vi.spyOn(server, "closeIdleConnections");
    const close = async (): Promise<void> => {
      await (await openConnection(server)).send();
      server.close();
      await expect.poll(() => closeIdle).toHaveBeenCalled();
    };
    await client.shutdown({ httpServers: [{ server, close }], minDurationMs: 0, timeoutMs: 120_000 });
    expect(logs).toEqual([]);
  });
});
