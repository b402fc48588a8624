import { type Client, type Created, type Session, type Watch } from "@quorate/core";
import { confirmSession, joinPath, LatestValue, linkSignals, nodeName, unlessAborted } from "@quorate/core/internal";
import { deleteOwnNode, ignoreNoNode, retryInSession, sortContenders } from "@quorate/core/recipe";
import { readLimit, type SharedLimit } from "./limit.ts";

/** Curator's marker for a permit, which precedes the sequence number. */
export const permitMarker = "lease-";

export interface PermitsOptions {
  readonly directory: string;
  readonly limit: number | SharedLimit;
  /** The data of each permit's znode. */
  readonly data: string;
}

/** The permits in use, and the limit as of the same time or later. */
export interface PermitCount {
  readonly names: readonly string[];
  readonly limit: number;
}

/** A semaphore's permits, one znode each. Only the first contender in the semaphore's wait queue creates them. */
export class Permits {
  readonly #client: Client;
  readonly #options: PermitsOptions;

  constructor(client: Client, options: PermitsOptions) {
    this.#client = client;
    this.#options = options;
  }

  /** Reads the permits and the limit. Both requests are sent synchronously. */
  async count(session: Session): Promise<PermitCount> {
    const { directory, limit } = this.#options;
    const [names = [], currentLimit] = await Promise.all([
      ignoreNoNode(retryInSession(session, () => session.children(directory))),
      readLimit(session, limit),
    ]);
    return { names: sortContenders(names, permitMarker).map(({ name }) => name), limit: currentLimit };
  }

  /**
   * Waits until this many permits are free. Checks again whenever a permit is released or the limit changes.
   *
   * @throws the reason of one of the signals; ServerError; the error that ended the session
   */
  async waitForCapacity(
    session: Session,
    permits: number,
    signals: readonly (AbortSignal | undefined)[],
  ): Promise<void> {
    const end = new AbortController();
    const changes = new LatestValue(0);
    const failures: unknown[] = [];
    const notify = (): void => changes.set(changes.value + 1);
    const unlink = linkSignals(end, ...signals);
    for (const watch of this.#watches(end.signal)) {
      eachEvent(watch, notify).catch((error: unknown) => {
        failures.push(error);
        notify();
      });
    }
    try {
      for (const signal of signals) signal?.throwIfAborted();
      for await (const _ of changes.follow(end.signal)) {
        if (failures.length > 0) throw failures[0];
        if (hasCapacity(await this.count(session), permits)) return;
      }
      for (const signal of signals) signal?.throwIfAborted();
    } finally {
      unlink();
      end.abort();
    }
  }

  /**
   * Creates this many permits. After a failure it deletes all of them again.
   *
   * @returns undefined if the limit was lowered or one of the permits was deleted in the meantime
   */
  async take(session: Session, permits: number, signal: AbortSignal | undefined): Promise<Created[] | undefined> {
    const { directory, data } = this.#options;
    const create = (): Promise<Created> =>
      session.create(joinPath(directory, permitMarker), data, {
        mode: "ephemeral-sequential",
        protected: true,
        parents: "container",
        ...unlessAborted(signal),
      });
    const creating = Array.from({ length: permits }, () => retryInSession(session, create, signal));
    const counting = this.count(session).catch(() => undefined);
    const results = await Promise.allSettled(creating);
    const created = results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
    try {
      await Promise.all(creating);
      const firstCount = await counting;
      // The first count misses a permit whose create was retried, because of missing parents or a lost response.
      const count =
        firstCount !== undefined && includesAll(firstCount, created) ? firstCount : await this.count(session);
      await confirmSession(session);
      if (count.names.length <= count.limit && includesAll(count, created)) return created;
    } catch (error) {
      await this.#release(session, created);
      throw error;
    }
    await this.#release(session, created);
    return undefined;
  }

  *#watches(signal: AbortSignal): Generator<Watch> {
    const { directory, limit } = this.#options;
    yield this.#client.watch(directory, { mode: "children", signal });
    if (typeof limit !== "number") yield this.#client.watch(limit.path, { signal });
  }

  async #release(session: Session, created: readonly Created[]): Promise<void> {
    await Promise.allSettled(created.map(({ path }) => deleteOwnNode(session, path)));
  }
}

export function hasCapacity({ names, limit }: PermitCount, permits: number): boolean {
  return names.length + permits <= limit;
}

function includesAll({ names }: PermitCount, created: readonly Created[]): boolean {
  const listed = new Set(names);
  return created.every(({ path }) => listed.has(nodeName(path)));
}

async function eachEvent(watch: Watch, listener: () => void): Promise<void> {
  for await (const _ of watch) listener();
}
