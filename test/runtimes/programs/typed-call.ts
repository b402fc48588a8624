import type { ServiceRegistry } from "@quorate/registry";
import { createDispatcher } from "@quorate/registry/undici";
import { Agent, fetch, interceptors, request, setGlobalDispatcher } from "undici";

/**
 * Compiled against the types of each undici version, and never run: the dispatcher must be accepted wherever undici
 * or the global `fetch` takes one.
 */
export async function call(registry: ServiceRegistry): Promise<number> {
  await using dispatcher = createDispatcher(registry, { dispatcher: new Agent(), keyOf: ({ path }) => path });
  setGlobalDispatcher(dispatcher);
  await fetch("http://orders.service", { dispatcher });
  await using retrying = dispatcher.compose(interceptors.retry());
  await fetch("http://orders.service", { dispatcher: retrying });
  await globalThis.fetch("http://orders.service", { dispatcher });
  await globalThis.fetch("http://orders.service", { dispatcher: retrying });
  return (await request("http://orders.service", { dispatcher })).statusCode;
}
