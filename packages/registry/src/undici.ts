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
 * A redirect to an instance's own address changes the origin, so the request loses its `Authorization` header. The
 * dispatcher adds the base path of an instance's `uriSpec` to redirects too: with the base path `/api`, a redirect to
 * `/api/new` goes to `/api/api/new`.
 *
 * A host that has vanished, such as a dead Kubernetes node, neither accepts nor rejects connections. So if another
 * instance can take the request, the dispatcher limits the TCP handshake to 1.2 s. If the other instances that it tries
 * then reject the connection, the request returns to the slow instance. undici's usual timeout of 10 s applies to the
 * last attempt, to DNS and to TLS. If you pass your own `dispatcher`, its timeouts apply instead.
 *
 * The dispatcher reports aborted requests as `service.run()` does. It also considers how far the request has come:
 *
 * - If the caller aborts or discards a response's body, the response's status decides. A timeout is still a failure.
 * - It does not blame the instance for a timeout that passes during discovery, or while your code has stopped reading
 *   the response.
 * - If an instance never accepts the connection, the failure may be counted only at undici's connect timeout, although
 *   your own timeout was shorter.
 *
 * An `https://` or `wss://` request is never sent as plain text. It skips an instance whose `uriSpec` starts with
 * `http://`. The skip does not count towards `attempts` or ejection. If there is no other instance, the request fails
 * with an `InvalidArgumentError`. `http://orders.service/` uses TLS too if the instance has only an `sslPort`, or is a
 * Spring instance without another port.
 *
 * For `https://orders.service/`, the dispatcher sends and verifies `orders.service` as the server name (SNI). If the
 * handshake fails, it connects once more and verifies the registered address instead. Later requests to that instance
 * use the name that worked.
 *
 * Until the first handshake with an instance has succeeded, only one request at a time connects to it, and the others
 * wait.
 *
 * A TLS connection is opened for one server name. So if services share an address and a port, undici reconnects
 * whenever requests alternate between `orders` and `stock`. Give each service its own dispatcher and `Agent`.
 *
 * A certificate with only the service's name does not work in these setups:
 *
 * - Your `dispatcher` is undici's `Client`, or a `ProxyAgent` with `requestTls`. It never verifies `orders.service`.
 * - You use undici before 7.17 with `connections: 1`, or the `RetryAgent` of undici 6. Before undici 7.17, the
 *   dispatcher tries the address first, and these setups may not recover from the failed handshake.
 *
 * A new certificate on a running instance should keep both the service's name and the address. If it drops the verified
 * name, queued requests can hang forever in an `Agent` with a `connections` limit. To avoid that, replace the instance,
 * or give the `Agent` a `checkServerIdentity` that wraps the error of `tls.checkServerIdentity()` in a plain `Error`.
 *
 * The dispatcher opens a view at the first request to a service. To limit its memory, it can close idle views, least
 * recently used first. The limits are 128 views with instances and 64 empty views. The next request for a closed view
 * discovers the service again, without its earlier ejections.
 *
 * The connections to an instance close when it has left the registry and its requests in flight have ended. If you pass
 * an `Agent` of undici 6 as `dispatcher`, it keeps a pool for every address that it has called.
 *
 * If the registry has an open view of a service, the first request needs no ZooKeeper server. The dispatcher can use
 * that view only if it was loaded from ZooKeeper and has instances. The service's name must also equal the host name
 * before `.service`, in lower case. List a service in `names` too if it is a Dubbo service, if its name has capitals,
 * or if two names differ only in case.
 *
 * A Spring service registers an `sslPort` only if it sets `spring.cloud.zookeeper.discovery.instance-ssl-port`. If the
 * TLS port is its only port, Spring registers that number as `port` too. The dispatcher then uses TLS even for
 * `http://orders.service/`. To call a TLS service that does not set the property, write `https://orders.service/`.
 *
 * @throws InvalidArgumentError
 * @throws UnsupportedError on Bun, and on Deno unless the global `fetch` is undici's, because their own `fetch` ignores
 *   dispatchers
 */
export function createDispatcher(
  registry: ServiceSource,
  options: DispatcherOptions = {},
): ServiceDispatcher & FetchDispatcher {
  checkRuntime("createDispatcher");
  return new ServiceDispatcher(registry, options) as ServiceDispatcher & FetchDispatcher;
}
