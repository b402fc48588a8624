import { type Acl, type Client, NoAuthError, openAcl, Permission, ServerError, systemRandom } from "@quorate/core";
import { joinPath, throwNotApplied } from "@quorate/core/internal";
import { explicitAcl } from "./acl-text.ts";
import { isAnyone } from "./public-access.ts";

type Transaction = ReturnType<Client["transaction"]>;

const probeName = ".quorate-probe";

/** Whether an ACL gives every client all of these permissions. */
export function grantsAnyone(acl: readonly Acl[], perms: number): boolean {
  const granted = explicitAcl(acl).reduce((sum, entry) => (isAnyone(entry.id) ? sum | entry.perms : sum), 0);
  return (granted & perms) === perms;
}

/**
 * Asks the server what the client may do, and writes nothing. Only the server knows whether the client matches an
 * address, a certificate or the superuser. Each question is a transaction whose last operation always fails.
 */
export class PermissionProbe {
  readonly #client: Client;
  readonly #signal: AbortSignal;

  constructor(client: Client, signal: AbortSignal) {
    this.#client = client;
    this.#signal = signal;
  }

  /** Whether the client may do this to an existing znode. The permission to delete is tested together with create. */
  isAllowed(path: string, perms: number): Promise<boolean> {
    const child = joinPath(path, probeName);
    return this.#wouldApply((transaction) => {
      if ((perms & Permission.write) !== 0) transaction.set(path, null);
      if ((perms & Permission.create) !== 0) transaction.create(child, null, { acl: openAcl });
      if ((perms & Permission.delete) !== 0) transaction.delete(child);
    });
  }

  /**
   * Whether a new znode with this ACL would give the client one permission.
   *
   * @param path a missing znode that the client may create
   * @throws InvalidAclError if the server rejects the ACL; NoNodeError if the parent is missing
   */
  wouldGrant(path: string, acl: readonly Acl[], permission: number): Promise<boolean> {
    // A transaction cannot read or set an ACL, so the permission to create stands for the one in question.
    const entries = acl.map(({ id, perms }) => ({ id, perms: (perms & permission) === 0 ? 0 : Permission.create }));
    return this.#wouldApply((transaction) => {
      transaction.create(path, null, { acl: entries }).create(joinPath(path, probeName), null, { acl: openAcl });
    });
  }

  async #wouldApply(addWrites: (transaction: Transaction) => void): Promise<boolean> {
    const missing = `/${systemRandom.uuid()}`;
    const transaction = this.#client.transaction();
    addWrites(transaction);
    try {
      await transaction.check(missing, 0).commit({ signal: this.#signal });
    } catch (error) {
      if (!(error instanceof ServerError)) throwNotApplied(error);
      else if (error instanceof NoAuthError) return false;
      else if (error.path !== missing) throw error;
    }
    return true;
  }
}
