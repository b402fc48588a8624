import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createSecureServer } from "node:http2";
import type { AddressInfo } from "node:net";
import tls from "node:tls";
import { connect } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { createDispatcher } from "@quorate/registry/undici";
import { type Dispatcher, interceptors, request } from "undici";
import { beforeEach, describe, expect, inject, onTestFinished, test, vi } from "vitest";
import { HttpBackend } from "../../../support/network/http-backend.ts";
import { certificateFor } from "../../../support/security/certificates.ts";

const address = "127.0.0.1";

let registry: ServiceRegistry;

beforeEach(async () => {
  const client = await connect(inject("zookeeper").members[0] as string, { logger: false });
  registry = new ServiceRegistry(client, { basePath: `/registry-${randomUUID()}` });
  return () => client.close();
});

/**
 * Resolves with the body. The global `fetch` of Node.js 24 and earlier passes such a handler, so without this one a
 * later Node.js would not test it.
 */
function getWithLegacyHandler(dispatcher: Dispatcher, origin: string): Promise<string> {
  return new Promise((resolve, reject) => {
    let body = "";
    const handler = {
      onConnect() {},
      onHeaders: () => true,
      onData(chunk: Buffer) {
        body += chunk.toString();
        return true;
      },
      onComplete: () => resolve(body),
      onError: reject,
    };
    dispatcher.dispatch({ origin, path: "/", method: "GET" }, handler);
  });
}

describe("dispatch() with a legacy handler", () => {
  test.for(["directly", "through an interceptor"])("gets the instance's response %s", async (route) => {
    const backend = await HttpBackend.listen("a");
    onTestFinished(() => backend.close());
    await registry.register({ name: "orders", address, port: backend.port });
    await using dispatcher = createDispatcher(registry);
    const sender = route === "directly" ? dispatcher : dispatcher.compose(interceptors.retry());
    expect(await getWithLegacyHandler(sender, "http://orders.service")).toBe("a");
  });

  test("uses HTTP/1.1 if the instances offer HTTP/2 and the request can fail over", async () => {
    const certificate = await certificateFor("orders.service", address);
    // The default agents have no option for a certificate authority.
    const connectTls = tls.connect;
    const trusting = (options: tls.ConnectionOptions) => connectTls({ ...options, ca: certificate.cert });
    const spy = vi.spyOn(tls, "connect").mockImplementation(trusting as never);
    onTestFinished(() => spy.mockRestore());
    for (const id of ["a", "b"]) {
      const server = createSecureServer({ ...certificate, allowHTTP1: true }, (incoming, response) => {
        response.end(incoming.httpVersion);
      });
      onTestFinished(() => void server.close());
      await once(server.listen(0, address), "listening");
      await registry.register({ name: "orders", id, address, sslPort: (server.address() as AddressInfo).port });
    }
    await using dispatcher = createDispatcher(registry);
    expect(await getWithLegacyHandler(dispatcher, "https://orders.service")).toBe("1.1");
  });
});

test("the retry interceptor does not retry a request that is aborted during discovery", async () => {
  const retry = vi.fn((error: Error, _context: unknown, done: (error: Error) => void) => done(error));
  await using dispatcher = createDispatcher(registry).compose(interceptors.retry({ retry }));
  const caller = new AbortController();
  const sending = request("http://orders.service/", { dispatcher, signal: caller.signal });
  caller.abort(new Error("the caller gave up"));
  await expect(sending).rejects.toThrow("the caller gave up");
  expect(retry).not.toHaveBeenCalled();
});
