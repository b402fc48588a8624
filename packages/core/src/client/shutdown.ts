/**
 * Implements `client.shutdown()`. HTTP servers are described by their shape, so that this imports no HTTP module.
 *
 * @module
 */

import { defineCallOptions, type OptionNames } from "../arguments/arguments.ts";
import { checkNumber, invalidArgument } from "../arguments/ranges.ts";
import { pause } from "../async/abort.ts";
import { checkCallOptions } from "../async/deadline.ts";
import { attempted } from "../async/promises.ts";
import type { Logger } from "../diagnostics/logger.ts";
import { noop } from "../runtime/noop.ts";
import { timers } from "../time/timers.ts";
import type { DrainOptions } from "./drain.ts";

/** A server of `node:http`, `node:https` or `node:http2`, as Express, Koa and Hono return it. */
export interface HttpServer {
  readonly listening: boolean;
  keepAliveTimeout?: number;
  prependListener(event: "request", listener: (request: HttpRequest, response: HttpResponse) => void): unknown;
  close(callback: (error?: Error) => void): unknown;
  closeAllConnections?(): void;
}

type HttpRequest = { readonly httpVersionMajor: number };
interface HttpResponse {
  readonly headersSent: boolean;
  readonly writableEnded: boolean;
  setHeader(name: string, value: string): unknown;
  once(event: "close", listener: () => void): unknown;
}

/** An application that closes its own server, such as a Fastify instance. */
export interface HttpApp {
  readonly server: HttpServer;
  close(): PromiseLike<unknown>;
}

/** The options of `client.shutdown()`. */
export interface ShutdownOptions {
  /** The servers to close after the drain. For Fastify, pass the instance, so that its hooks run. Default: none. */
  readonly httpServers?: readonly (HttpServer | HttpApp)[] | undefined;
  /** The call resolves within this many milliseconds. Default 28 000. */
  readonly timeoutMs?: number | undefined;
  /**
   * How long to keep serving, so that callers and load balancers can move away. It applies if a server is listening or
   * there is a registration. `timeoutMs` takes precedence. Default 5 000, or half of `timeoutMs` if that is less.
   */
  readonly minDurationMs?: number | undefined;
}

const names: OptionNames<ShutdownOptions> = defineCallOptions({
  httpServers: true,
  timeoutMs: true,
  minDurationMs: true,
});

const flushPollMs = 10;

const context = { op: "shutdown", options: names };

interface Owner {
  readonly logger: Logger;
  drain(options: DrainOptions): Promise<void>;
  close(options: { readonly timeoutMs: number }): Promise<void>;
}

/** The shutdown of one client. It runs once: a second run would close the session under the first one's requests. */
export class Shutdown {
  readonly #client: Owner;
  #apps: readonly HttpApp[] = [];
  #done: Promise<void> | undefined;

  constructor(client: Owner) {
    this.#client = client;
  }

  /** Undefined until the first call. Never rejects. */
  get done(): Promise<void> | undefined {
    return this.#done;
  }

  async start(options: ShutdownOptions): Promise<void> {
    checkCallOptions(options, context);
    const { httpServers = [], timeoutMs = 28_000, minDurationMs = Math.min(5_000, timeoutMs / 2) } = options;
    checkNumber("minDurationMs", minDurationMs, { min: 0, max: Number.MAX_SAFE_INTEGER }, context);
    const apps = [httpServers].flat().map(appOf);
    if (this.#done === undefined) {
      this.#apps = apps;
      // Set before the drain begins: it runs application code, which may call shutdown() again.
      let finish: (run: Promise<void>) => void = noop;
      this.#done = new Promise((resolve) => (finish = resolve));
      finish(this.#run(timeoutMs, minDurationMs));
    } else if (apps.some(({ server }) => !this.#apps.some((app) => app.server === server))) {
      this.#client.logger.warn(
        "shutdown() closes only the httpServers of its first call; pass all servers to that call",
      );
    }
    return this.#done;
  }

  async #run(timeoutMs: number, minDurationMs: number): Promise<void> {
    const client = this.#client;
    const servers = this.#apps.map(({ server }) => server);
    // The last three steps each keep some time: the last requests, the close hooks, and the end of the session.
    const stepMs = Math.min(1_000, timeoutMs / 8);
    const deadline = timers.performance.now() + timeoutMs;
    const msBefore = (steps: number): number =>
      Math.max(0, Math.round(deadline - steps * stepMs - timers.performance.now()));

    const responses = new Set<HttpResponse>();
    for (const server of servers) endKeepAlive(server, responses);
    // Without a registration, drain() does not wait for a load balancer.
    const serving = servers.some(({ listening }) => listening) && pause(Math.min(minDurationMs, msBefore(3)));
    await Promise.all([client.drain({ timeoutMs: msBefore(3), minDurationMs }), serving]);

    // server.close() takes a connection for idle once its response has ended, although the body is still being sent.
    while (msBefore(3) > 0 && [...responses].some(({ writableEnded }) => writableEnded)) await pause(flushPollMs);
    // For the requests that began before the call. 0 would disable the timeout.
    for (const server of servers) server.keepAliveTimeout = 1;
    const failed = (error: unknown): void => client.logger.error("shutdown() failed to close a server", { error });
    const closed = Promise.all(this.#apps.map((app) => attempted(async () => app.close()).catch(failed)));
    if (!(await resolvesWithin(msBefore(2), closed))) {
      client.logger.warn(`shutdown() is closing the remaining HTTP connections, to end within ${timeoutMs} ms`);
      for (const server of servers) {
        // A hook that hangs can keep an application from closing its server.
        if (server.listening) server.close(noop);
        server.closeAllConnections?.();
      }
      await resolvesWithin(msBefore(1), closed);
    }
    // An earlier close() keeps its own timeout, which may be longer.
    const closing = client.close({ timeoutMs: Math.min(2_000, msBefore(0)) });
    await resolvesWithin(msBefore(0), closing);
  }
}

/**
 * Callers must leave their connections before `server.close()` resets one that they are about to use.
 *
 * @param responses receives each further response until it has been sent
 */
function endKeepAlive(server: HttpServer, responses: Set<HttpResponse>): void {
  server.prependListener("request", ({ httpVersionMajor }, response) => {
    if (httpVersionMajor === 1 && !response.headersSent) response.setHeader("connection", "close");
    responses.add(response);
    response.once("close", () => responses.delete(response));
  });
}

async function resolvesWithin(timeoutMs: number, work: Promise<unknown>): Promise<boolean> {
  const resolved = new AbortController();
  void work.then(() => resolved.abort());
  await pause(timeoutMs, resolved.signal);
  return resolved.signal.aborted;
}

function appOf(given: HttpServer | HttpApp, index: number): HttpApp {
  if (typeof given?.close === "function") {
    // The callback's only error is that the server was not listening.
    if ("prependListener" in given) return { server: given, close: () => new Promise((done) => given.close(done)) };
    if (typeof given.server?.prependListener === "function") return given;
  }
  const rule = "an HTTP server, such as the result of app.listen(), or a Fastify instance";
  // An Express app is a function, and the message would show its source code.
  throw invalidArgument(`httpServers[${index}]`, rule, typeof given === "function" ? {} : given, context);
}
