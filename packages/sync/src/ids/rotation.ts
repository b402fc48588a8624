/**
 * The directory of worker ids stores the id that was chosen last, so that the next caller continues after it instead of
 * taking an id that has just been freed. It is only a hint: uniqueness does not depend on it.
 *
 * @module
 */
import { NoAuthError, type Session, systemRandom, type Znode } from "@quorate/core";
import { unlessAborted } from "@quorate/core/internal";
import { isConflict, retryInSession } from "@quorate/core/recipe";
import type { IdPool } from "./id-pool.ts";

const stored = /^\{"lastId":(\d{1,10})\}$/;

/**
 * Chooses the next free id in the rotation and records it. Of the callers that start together only one can record its
 * choice. The others choose at random, because they would all collide on the next id again.
 *
 * @param directory undefined if it is missing. It is then created as a persistent znode, which outlives the last
 *   holder.
 */
export async function chooseId(
  {
    session,
    path,
    signal,
  }: { readonly session: Session; readonly path: string; readonly signal: AbortSignal | undefined },
  directory: Znode | undefined,
  pool: IdPool,
): Promise<number> {
  const text = Buffer.from(directory?.data ?? []).toString("latin1");
  const lastId = stored.exec(text)?.[1];
  // Without a record, the ids of a deleted directory may just have been in use. No id is safer than another.
  const id = lastId === undefined ? pool.freeAt(systemRandom.float()) : pool.freeAfter(Number(lastId));
  // The data belongs to the application.
  if (lastId === undefined && text !== "") return id;
  const data = JSON.stringify({ lastId: id });
  try {
    await retryInSession<unknown>(
      session,
      () =>
        directory === undefined
          ? session.create(path, data, { parents: true, ...unlessAborted(signal) })
          : session.set(path, data, { version: directory.stat.version, ...unlessAborted(signal) }),
      signal,
    );
    return id;
  } catch (error) {
    if (isConflict(error) || error instanceof NoAuthError) return pool.freeAt(systemRandom.float());
    throw error;
  }
}
