import { EventEmitter, getEventListeners } from "node:events";
import { type Client, connect } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { createDispatcher, type ServiceDispatcher } from "@quorate/registry/undici";
import { EmbeddedServer } from "@quorate/testing";
import { type Dispatcher, interceptors, request, fetch as undiciFetch } from "undici";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { eventually } from "../../../support/eventually.ts";
import { HttpBackend } from "../../../support/network/http-backend.ts";

const url = "http://orders.service/";
let server: EmbeddedServer;
let client: Client;
let backend: HttpBackend;
let base: ServiceDispatcher;

beforeEach(async () => {
  server = await EmbeddedServer.start();
  client = await connect(server.connectString);
  backend = await HttpBackend.listen("a");
  const entry = { name: "orders", id: "a", address: "127.0.0.1", port: backend.port, serviceType: "STATIC" };
  await client.create("/services/orders/a", JSON.stringify(entry), { parents: true });
  // Without a timeout, only the signal or the end of the dispatcher settles a request while the server is frozen.
  base = createDispatcher(new ServiceRegistry(client), { timeoutMs: Number.POSITIVE_INFINITY });
});

afterEach(async () => {
  server.thaw();
  await base.close();
  await client.close();
  await backend.close();
  await server.close();
});

type Fetch = (url: string, init: object) => Promise<unknown>;

describe.each<[string, () => Dispatcher & AsyncDisposable]>([
  ["a dispatcher", () => base],
  ["a composed dispatcher", () => base.compose(interceptors.retry())],
  ["a dispatcher composed twice", () => base.compose([interceptors.retry()]).compose(interceptors.redirect())],
])("%s", (_, make) => {
  const endings: [string, (dispatcher: Dispatcher & AsyncDisposable) => PromiseLike<unknown>][] = [
    ["close()", (dispatcher) => dispatcher.close()],
    ["destroy()", (dispatcher) => dispatcher.destroy()],
    ["close(callback)", (dispatcher) => new Promise<void>((resolve) => dispatcher.close(resolve))],
    ["destroy(callback)", (dispatcher) => new Promise<void>((resolve) => dispatcher.destroy(resolve))],
    ["disposal", (dispatcher) => dispatcher[Symbol.asyncDispose]()],
  ];

  test.for(endings)("%s removes its watches and rejects later requests", async ([, end]) => {
    const dispatcher = make();
    expect(await (await request(url, { dispatcher })).body.text()).toBe("a");
    await end(dispatcher);
    await eventually(() => expect(server.stats.watches).toBe(0));
    await expect(request(url, { dispatcher })).rejects.toMatchObject({ code: "CLOSED" });
  });

  test("the global fetch() gets the instance's response", async () => {
    const response = await fetch(url, { dispatcher: make() } as object);
    expect(await response.text()).toBe("a");
  });

  describe.each([
    ["the list of services", async () => {}],
    ["its service", (dispatcher: Dispatcher) => request("http://other.service/", { dispatcher }).catch(() => {})],
  ])("with a request that waits for %s", (__, prepare) => {
    let dispatcher: Dispatcher & AsyncDisposable;

    beforeEach(async () => {
      dispatcher = make();
      await prepare(dispatcher);
      server.freeze();
    });

    async function expectOnlyLaterRequestsToArrive(): Promise<void> {
      server.thaw();
      await (await request(`${url}later`, { dispatcher })).body.text();
      await dispatcher.close();
      expect(backend.seen).toEqual(["GET /later"]);
    }

    test.for(endings)("%s rejects the request and resolves without a server", async ([, end]) => {
      const outcome = request(url, { dispatcher }).catch((error: unknown) => error);
      await end(dispatcher);
      expect(await outcome).toMatchObject({ code: "CLOSED" });
      server.thaw();
      await client.sync("/");
      await eventually(() => expect(server.stats.watches).toBe(0));
      expect(backend.seen).toEqual([]);
    });

    test("destroy(error) rejects the request with that error", async () => {
      const error = Object.assign(new Error("shutting down"), { code: "SHUTDOWN" });
      const outcome = request(url, { dispatcher }).catch((reason: unknown) => reason);
      await dispatcher.destroy(error);
      expect(await outcome).toBe(error);
    });

    test.for<[string, Fetch]>([
      ["request()", request as Fetch],
      ["undici's fetch()", undiciFetch as Fetch],
      ["the global fetch()", fetch as Fetch],
    ])("%s rejects with the reason of its AbortSignal and is never sent", async ([, send]) => {
      const controller = new AbortController();
      const reason = new Error("no longer needed");
      const outcome = send(url, { dispatcher, signal: controller.signal }).catch((error: unknown) => error);
      // fetch() dispatches in a later microtask.
      await new Promise(setImmediate);
      controller.abort(reason);
      expect(await outcome).toBe(reason);
      await expectOnlyLaterRequestsToArrive();
    });

    test("request() rejects if its signal is already aborted", async () => {
      const signal = AbortSignal.abort();
      await expect(request(url, { dispatcher, signal })).rejects.toBe(signal.reason);
      await expectOnlyLaterRequestsToArrive();
    });

    test("request() rejects when its EventEmitter emits abort, and removes its listeners", async () => {
      const signal = new EventEmitter();
      const outcome = request(url, { dispatcher, signal }).catch((error: unknown) => error);
      signal.emit("abort");
      expect(await outcome).toMatchObject({ code: "UND_ERR_ABORTED" });
      expect(signal.listenerCount("abort")).toBe(0);
      await expectOnlyLaterRequestsToArrive();
    });

    test("request() leaves no listener on a signal that never aborts", async () => {
      const { signal } = new AbortController();
      const response = request(url, { dispatcher, signal });
      server.thaw();
      await (await response).body.text();
      await eventually(() => expect(getEventListeners(signal, "abort")).toEqual([]));
    });
  });
});
