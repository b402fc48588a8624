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
