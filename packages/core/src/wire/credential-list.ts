import type { Credential } from "../driver/driver.ts";
import { AuthFailedError } from "../errors/server-errors.ts";
import type { SessionConnection } from "./session-connection.ts";

interface Entry {
  readonly credential: Credential;
  /** The server's first answer settles it. Only credentials that were added to a running session have a waiter. */
  readonly waiter?: { resolve(): void; reject(error: Error): void };
}

/** The credentials of a session. Every connect presents them in the order in which they were added. */
export class CredentialList {
  readonly #entries: Entry[];

  constructor(credentials: readonly Credential[]) {
    this.#entries = credentials.map((credential) => ({ credential }));
  }

  /** @returns rejects with AuthFailedError if the server refuses one, and with the connection's failure */
  async presentAll(connection: SessionConnection): Promise<void> {
    await Promise.all(this.#entries.map((entry) => present(entry, connection)));
  }

  /** Adds a credential and presents it now if there is a connection; otherwise, or if that breaks first, over the next one. */
  add(credential: Credential, connection: SessionConnection | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const entry = { credential, waiter: { resolve, reject } };
      this.#entries.push(entry);
      // The connection reports its own failure to its owner.
      if (connection !== undefined) present(entry, connection).catch(() => {});
    });
  }

  /** The session is over: no server will answer the waiters any more. */
  end(reason: Error): void {
    for (const { waiter } of this.#entries) waiter?.reject(reason);
  }
}

async function present({ credential, waiter }: Entry, connection: SessionConnection): Promise<void> {
  try {
    await connection.authenticate(credential);
    waiter?.resolve();
  } catch (error) {
    // Any other error is the connection's failure: the next connection presents the credential again.
    if (error instanceof AuthFailedError) waiter?.reject(error);
    throw error;
  }
}
