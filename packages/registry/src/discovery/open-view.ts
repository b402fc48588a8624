import { type CachedNode, type Logger, TimeoutError } from "@quorate/core";
import { type CallOptions, type ErrorContext, withDeadline } from "@quorate/core/recipe";
import { catchUpDeadline, type OpenOptions } from "./catch-up.ts";
import { FallbackView } from "./fallback-view.ts";
import type { LastInstances } from "./last-instances.ts";
import type { SharedSource, SharedView } from "./shared-caches.ts";
import type { ViewSnapshot } from "./view-snapshot.ts";

export interface OpenViewOptions extends CallOptions {
  open(options: OpenOptions): Promise<SharedSource>;
  readonly last: LastInstances | undefined;
  readonly snapshot: ViewSnapshot | undefined;
  readonly logger: Logger;
}

/**
 * Opens a cache with the given fallbacks. If the snapshot file is usable, it resolves after `snapshotAfterMs` at the
 * latest, and the cache continues to load in the background. A file of other servers is usable only while no server
 * responds.
 */
export async function openView(
  { open, last, snapshot, logger, signal, timeoutMs }: OpenViewOptions,
  context: ErrorContext & { readonly path: string },
): Promise<SharedView> {
  if (last === undefined && snapshot === undefined) return open({ signal, timeoutMs });
  // Read the file before the timeout starts, so that a slow disk does not hide available instances.
  const saved = await snapshot?.read();
  const waitMs = snapshot && saved ? Math.min(snapshot.afterMs, timeoutMs ?? snapshot.afterMs) : timeoutMs;
  const stop = new AbortController();
  const opening = open({ signal: stop.signal, catchUpUntil: catchUpDeadline(waitMs) });
  opening.catch(() => {});
  let shared: SharedSource | undefined;
  try {
    shared = await withDeadline({ signal, timeoutMs: waitMs }, context, () => opening).catch((error: unknown) => {
      if (!(error instanceof TimeoutError) || snapshot?.isExcluded !== true || waitMs === timeoutMs) throw error;
      return withDeadline({ signal, timeoutMs: timeoutMs && timeoutMs - (waitMs ?? 0) }, context, () => opening);
    });
  } catch (error) {
    if (saved === undefined || snapshot?.isExcluded === true || !(error instanceof TimeoutError)) {
      stop.abort();
      await opening.then(
        (late) => late.release(),
        () => {},
      );
      throw error;
    }
    logger.warn(`${context.path} is using its snapshot file`, { ageMs: saved.ageMs });
  }
  // A process that starts just after the instances have vanished keeps those of the file.
  const mayKeep = last !== undefined && snapshot?.isForeign !== true;
  const needsSaved = shared === undefined || (mayKeep && !last.hasEnabled(shared.cache.entries()));
  const nodes: readonly CachedNode[] = needsSaved ? (saved?.nodes ?? []) : [];
  const view = new FallbackView({ path: context.path, last, snapshot, logger }, nodes);
  const following = view.follow(shared ?? opening, stop.signal);
  return {
    cache: view,
    release() {
      stop.abort();
      return following;
    },
  };
}
