import type { ServiceRegistry } from "./service-registry.ts";
import {
  type ComposedDispatcher,
  checkRuntime,
  type DispatcherOptions,
  ServiceDispatcher,
} from "./undici/service-dispatcher.ts";

export type { ComposedDispatcher, DispatcherOptions, ServiceDispatcher };

/**
 * A dispatcher for undici and for the global `fetch`. It sends a request for `http://orders.service/path` to an instance of the service
 * `orders`. It picks an instance for each request and reports the result, so that failing instances are left out for a while. A request that
 * finds no instance fails with NoInstanceError. Close the dispatcher when done.
 *
 * @throws InvalidArgumentError
 * @throws UnsupportedError on Bun, and on Deno while the global `fetch` is not undici's: theirs ignore dispatchers
 */
export function createDispatcher(registry: ServiceRegistry, options: DispatcherOptions = {}): ServiceDispatcher {
  checkRuntime("createDispatcher");
  return new ServiceDispatcher(registry, options);
}
