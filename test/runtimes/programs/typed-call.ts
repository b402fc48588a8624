import type { ServiceRegistry } from "@quorate/registry";
import { createDispatcher } from "@quorate/registry/undici";
import { Agent, fetch, interceptors, request, setGlobalDispatcher } from "undici";

/** Compiled with the types of each undici, and never run: the dispatcher fits wherever undici takes one. */
export async function call(registry: ServiceRegistry): Promise<number> {
  await using dispatcher = createDispatcher(registry, { dispatcher: new Agent(), keyOf: ({ path }) => path });
  setGlobalDispatcher(dispatcher);
  await fetch("http://orders.service", { dispatcher });
  await using retrying = dispatcher.compose(interceptors.retry());
  await fetch("http://orders.service", { dispatcher: retrying });
  return (await request("http://orders.service", { dispatcher })).statusCode;
}
