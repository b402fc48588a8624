import type { Client } from "@quorate/core";
import { inBackground, isClosed } from "@quorate/core/internal";
import { retryTransient } from "@quorate/core/recipe";
import type { Layout } from "../discovery/layout.ts";
import type { ServiceInstance } from "../entry/service-instance.ts";
import { applicationServing } from "./application-providers.ts";
import type { DubboPayload } from "./provider.ts";

/** Dubbo 3.3 also reads `dubbo.application.migration.step`, but early versions of Dubbo 3 read only this key. */
const consumerSetting = "dubbo.application.service-discovery.migration=FORCE_INTERFACE";

/**
 * By default, Dubbo 3 consumers ignore the interface layout as soon as the application layout has a provider. This
 * watches the application layout until it has one, and then logs a warning.
 *
 * @param mapping the application layout of the provider's interface
 * @returns a function that stops watching; it never rejects
 */
export function warnIfSkipped(
  client: Client,
  mapping: Layout<DubboPayload>,
  { id, payload }: ServiceInstance<DubboPayload>,
): () => Promise<void> {
  const stop = new AbortController();
  const { signal } = stop;
  const isActive = (): boolean => !signal.aborted && !isClosed(client);
  const watch = async (): Promise<void> => {
    const source = await mapping.open({ signal });
    try {
      const changes = source.cache.changes({ signal });
      do {
        for (const [, node] of source.cache.entries()) {
          const application = applicationServing(node, payload);
          if (application === undefined || !isActive()) continue;
          return client.logger.warn(
            `Dubbo 3 consumers may send no calls to ${id}: it is registered only by interface, and they prefer the instances of the application "${application}". Set ${consumerSetting} on the consumers`,
          );
        }
      } while ((await changes.next()).done !== true);
    } finally {
      await source.release();
    }
  };
  const watching = inBackground(() =>
    retryTransient(watch, { client, action: `watch ${mapping.path}`, signal, shouldRetry: isActive }),
  ).catch((error: unknown) => {
    if (isActive()) client.logger.warn(`cannot check whether Dubbo 3 consumers skip ${id}`, { error });
  });
  return () => {
    stop.abort();
    return watching;
  };
}
