import { type Client, NoNodeError, type Session, type Watch } from "@quorate/core";
import { retryOnConnectionLoss } from "@quorate/core/recipe";
import { revokeMessage } from "./contender.ts";

/**
 * Calls `onRevoke`, once, when somebody asks the holder to hand its lock over. Ends when the lease is lost.
 *
 * @returns a function that ends it, for the lease's release
 */
export function followRevocation(
  client: Client,
  session: Session,
  { path, signal }: { readonly path: string; readonly signal: AbortSignal },
  onRevoke: () => unknown,
): () => void {
  const watch = client.watch(path, { signal });
  const stop = (): void => void watch.close().catch(() => {});
  const follow = async (): Promise<void> => {
    const isAsked = await untilRevoked(watch, session, path);
    stop();
    if (isAsked) await onRevoke();
  };
  follow().catch((error: unknown) => client.logger.error(`revoking ${path} failed`, { error }));
  return stop;
}

/** @returns false if the watch ended before a request came */
async function untilRevoked(watch: Watch, session: Session, path: string): Promise<boolean> {
  // The request may have come while the holder still waited. The watch was sent before this read, so no request is missed in between.
  if (await isRevoked(session, path)) return true;
  for await (const event of watch) {
    if (event.type !== "deleted" && (await isRevoked(session, path))) return true;
  }
  return false;
}

async function isRevoked(session: Session, path: string): Promise<boolean> {
  try {
    const { data } = await retryOnConnectionLoss(() => session.get(path));
    return data !== null && Buffer.from(data).toString() === revokeMessage;
  } catch (error) {
    // The lease itself reports the end of its session and the deletion of its znode.
    if (session.signal.aborted || error instanceof NoNodeError) return false;
    throw error;
  }
}
