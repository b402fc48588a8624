/**
 * A SASL mechanism, such as `kerberos()` of `@quorate/kerberos`. Pass it to `connect()` as
 * `auth: { scheme: "sasl", mechanism }`. The client runs it on every connection, within `attemptTimeoutMs`.
 *
 * An `AuthFailedError` from the mechanism closes the client, although a session that resumes first tries a rejected
 * login on the other servers. After any other error, the client tries the next server.
 */
export interface SaslMechanism {
  /** The name in logs and error messages. */
  readonly name: string;
  /**
   * Obtains the credentials for one connection. The client calls this before it creates or resumes its session, so a
   * client without credentials does not keep its session and its locks alive. Calls for several servers may overlap,
   * and the client may discard a conversation without running it.
   */
  start(target: SaslTarget): Promise<SaslConversation>;
}

/** The connection that a {@link SaslMechanism} authenticates. */
export interface SaslTarget {
  /** The server, with its host as in the connect string. */
  readonly server: { readonly host: string; readonly port: number };
  /** Aborts when the client abandons the connection attempt. */
  readonly signal: AbortSignal;
}

/** The client's side of the authentication of one connection. */
export interface SaslConversation {
  /** The client's identity, which is logged. It must not contain a secret. */
  readonly identity: string;
  /**
   * Resolves when both sides are authenticated.
   *
   * @param exchange sends a token and resolves with the server's token, or with null if the server sent none. Rejects
   *   with `AuthFailedError` if the server rejects the token.
   */
  run(exchange: (token: Uint8Array) => Promise<Uint8Array | null>): Promise<void>;
}
