import { type AsyncLocalStorage, AsyncResource } from "node:async_hooks";
import { sharedState } from "./realm.ts";

/** The storages that mark a call as nested in another one, such as in a lock's `run()` or in a job. */
const nestingStorages = sharedState("nesting-storages", () => new Set<AsyncLocalStorage<unknown>>());

/** Adds a storage to `nestingStorages` for the life of the process. */
export function nestingStorage<Store>(storage: AsyncLocalStorage<Store>): AsyncLocalStorage<Store> {
  nestingStorages.add(storage);
  return storage;
}

/**
 * Captures the asynchronous context for a listener, without Quorate's own stores. A listener is not nested in the
 * callback that adds it, so it must not share that callback's lock or job.
 */
export function captureApplicationContext(type: string): AsyncResource {
  for (const storage of nestingStorages)
    if (storage.getStore() !== undefined) return storage.run(undefined, captureApplicationContext, type);
  return new AsyncResource(type);
}
