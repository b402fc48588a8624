/**
 * The server compares only version numbers, which repeat in a recreated znode. So a delete first creates a guard: an
 * ephemeral descendant with a unique name. No client can delete the znode without deleting the guard, so a transaction
 * that deletes both cannot reach a successor.
 *
 * @module
 */

import {
  type Client,
  NoAuthError,
  NoNodeError,
  NotEmptyError,
  ServerError,
  type Session,
  systemRandom,
} from "@quorate/core";
import {
  asNotApplied,
  cleanupTimeoutMs,
  ErrorCode,
  historyName,
  isClosed,
  isResponseLost,
  joinPath,
  logFailedCleanup,
  nodeName,
  parentPath,
  resolvesWithin,
  retryIdempotent,
} from "@quorate/core/internal";
import { type CallOptions, deleteOwnNode, isConflict } from "@quorate/core/recipe";

const guardPrefix = "deleting-";

/** A ConfigTree of any release skips this name. Any other child would turn the znode's value into an object. */
export function guardDirectoryOf(path: string): string {
  return joinPath(path, historyName);
}

export function isGuard(path: string): boolean {
  return nodeName(path).startsWith(guardPrefix);
}

/** The guard of one znode, in the client's current session. */
export class DeleteGuard {
  readonly session: Session;
  readonly path: string;
  readonly #client: Client;
  readonly #directory: string;
  #isRejected = false;

  constructor(client: Client, guarded: string) {
    this.#client = client;
    this.#directory = guardDirectoryOf(guarded);
    this.session = client.session;
    this.path = joinPath(this.#directory, guardPrefix + systemRandom.uuid());
  }

  /**
   * Also resolves after a conflict or a lost response, so the caller must read whether the guard exists.
   *
   * @throws NoAuthError, with nothing created; the errors of a write, with `outcome: "not-applied"`
   */
  async create(hasDirectory: boolean, callOptions: CallOptions): Promise<void> {
    const directory = this.#directory;
    const transaction = this.session.transaction();
    if (!hasDirectory) {
      // Proves that this client may delete the directory again.
      transaction.create(directory).delete(directory);
      // If this process dies, the servers delete a container.
      const mode = this.session.capabilities.has("containers") ? "container" : "persistent";
      transaction.create(directory, null, { mode });
    }
    transaction.create(this.path, null, { mode: "ephemeral" });
    try {
      await transaction.commit(callOptions);
    } catch (error) {
      this.#isRejected = error instanceof ServerError;
      if (isConflict(error) || isResponseLost(error)) return;
      if (!(error instanceof NoAuthError)) throw asNotApplied(error);
      const reason = "the call creates a temporary child, so it needs the create and delete permissions on this znode";
      throw new NoAuthError(ErrorCode.NO_AUTH, { op: "deleteConfig", path: parentPath(directory), reason });
    }
  }

  /** Never rejects. Without a responsive server, it resolves early and continues in the background. */
  async remove(): Promise<void> {
    if (this.#isRejected) return;
    const removing = this.#deleteWithDirectory().catch((error: unknown) => {
      // A concurrent delete still uses the directory, or has deleted it.
      if (error instanceof NotEmptyError || error instanceof NoNodeError || isClosed(this.#client)) return;
      logFailedCleanup(this.#client.logger, `failed to delete ${this.#directory}`, error);
    });
    await resolvesWithin(cleanupTimeoutMs(this.#client)(), removing);
  }

  async #deleteWithDirectory(): Promise<void> {
    await deleteOwnNode(this.session, this.path);
    // The directory outlives the session.
    await retryIdempotent(this.#client, () => this.#client.delete(this.#directory));
  }
}
