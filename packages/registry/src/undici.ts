import type { ServiceSource } from "./discovery/discovery.ts";
import { checkRuntime } from "./undici/check-runtime.ts";
import type { ComposedDispatcher, FetchDispatcher } from "./undici/compatibility.ts";
import { type DispatcherOptions, ServiceDispatcher } from "./undici/service-dispatcher.ts";

export type { ComposedDispatcher, DispatcherOptions, FetchDispatcher, ServiceDispatcher };

/**
 * Creates a dispatcher for undici and the global `fetch`, which routes `http://orders.service/path` to an instance of
 * the service `orders`. It picks an instance for each request and reports the outcome, so that failing instances are
 * temporarily ejected. If there is no instance, the request fails with NoInstanceError. Close the dispatcher when you
 * are done. Requests for other hosts go to the dispatcher that is global during this call, such as the process's proxy.
 *
 * `https://` uses the instance's `sslPort`, and the instance's `uriSpec` applies if it has one. The certificate must
 * be valid for the URL's host name or for the instance's address. The first request to a service waits for discovery
 * for up to `timeoutMs` milliseconds, by default 10,000.
 *
 * @example
 * ```ts
 * import { createDispatcher } from "@quorate/registry/undici";
 * import { request } from "undici";
 *
 * await using dispatcher = createDispatcher(new ServiceRegistry(client));
 * const signal = AbortSignal.timeout(10_000);
 * const { statusCode, body } = await request("http://orders.service/orders/1", { dispatcher, signal });
 * if (statusCode !== 200) throw new Error(`status ${statusCode}: ${await body.text()}`);
 * console.log(await body.json());
 * ```
 * @throws InvalidArgumentError
 * @throws UnsupportedError on Bun, and on Deno unless the global `fetch` is undici's, because their own `fetch` ignores
 *   dispatchers
 *
 * @remarks
 * A redirect to an instance's own address changes the origin, so the request loses its `Authorization` header. The
 * dispatcher adds the base path of an instance's `uriSpec` to redirects too: with the base path `/api`, a redirect to
 * `/api/new` goes to `/api/api/new`.
 *
 * If another instance can take the request, the TCP handshake is limited to 1.2 s, because a host that has vanished
 * neither accepts nor rejects connections. undici's timeout of 10 s applies to the last attempt, to DNS and to TLS.
 *
 * An `https://` or `wss://` request is never sent as plain text. It skips an instance whose `uriSpec` starts with
 * `http://`, which does not count towards `attempts` or ejection. If there is no other instance, the request fails with
 * an InvalidArgumentError. An `http://` request uses TLS too if the instance has only an `sslPort`, or is a Spring
 * instance whose `port` is its `sslPort`. Spring registers an `sslPort` only with
 * `spring.cloud.zookeeper.discovery.instance-ssl-port`; without that property, call its TLS port with `https://`.
 *
 * The first TLS handshake with an instance uses the URL's name, also as the SNI. Later ones use the name that worked.
 *
 * A TLS connection is opened for one server name (SNI). So if services share an address and a port, undici reconnects
 * whenever requests alternate between them. Give each such service its own dispatcher and `Agent`.
 *
 * To limit memory, the dispatcher may close its view of an idle service. The next request then discovers the service
 * again, without its earlier ejections.
 */
export function createDispatcher(
  registry: ServiceSource,
  options: DispatcherOptions = {},
): ServiceDispatcher & FetchDispatcher {
  checkRuntime("createDispatcher");
  return new ServiceDispatcher(registry, options) as ServiceDispatcher & FetchDispatcher;
}
