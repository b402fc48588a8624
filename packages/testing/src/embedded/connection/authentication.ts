import { AuthPacket, ErrorCode, GetSaslRequest, type Id, ProtocolError, type Reader } from "@quorate/protocol";
import { digestOf } from "../acl/schemes.ts";
import type { ConnectionHost } from "./connection-host.ts";
import { DigestMd5Conversation } from "./digest-md5.ts";

/**
 * The response to credentials. A nonzero `err` closes the connection. A SASL response then still has a token, which is
 * null.
 */
export interface AuthResponse {
  readonly err: number;
  readonly token?: Uint8Array | null;
}

/**
 * The identities of one connection: its address, then those that it authenticated as. They do not survive the
 * connection.
 */
export class Authentication {
  readonly #host: Pick<ConnectionHost, "options" | "random">;
  readonly #address: string;
  readonly #identities: Id[];
  #sasl: DigestMd5Conversation | undefined;

  constructor(host: Pick<ConnectionHost, "options" | "random">, address: string) {
    this.#host = host;
    this.#address = address;
    this.#identities = [{ scheme: "ip", id: address }];
  }

  get identities(): readonly Id[] {
    return this.#identities;
  }

  /** Whether the client is sufficiently authenticated for the server to process its requests. */
  get isSufficient(): boolean {
    return !this.#host.options.requireSasl || this.#identities.some(({ scheme }) => scheme === "sasl");
  }

  /** Handles an `auth` packet. */
  authenticate(reader: Reader): AuthResponse {
    const { scheme, auth } = AuthPacket.read(reader);
    if (scheme === "ip") this.#add({ scheme, id: this.#address });
    else if (scheme === "digest" && auth !== null) this.#addDigest(Buffer.from(auth).toString("utf8"));
    else return { err: ErrorCode.AUTH_FAILED };
    return { err: 0 };
  }

  /**
   * Handles one step of a SASL exchange.
   *
   * @throws ProtocolError if the request has no token
   */
  saslStep(reader: Reader): AuthResponse {
    const { token } = GetSaslRequest.read(reader);
    if (token === null) throw new ProtocolError("the SASL request has no token");
    const { saslUsers, requireSasl } = this.#host.options;
    // A server without SASL users responds with a null token.
    if (saslUsers === undefined) return { err: 0, token: null };
    this.#sasl ??= new DigestMd5Conversation(saslUsers, Buffer.from(this.#host.random.uuid()).toString("base64"));
    const step = this.#sasl.next(token);
    if (step.kind === "refused") {
      const err = requireSasl ? ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH : ErrorCode.AUTH_FAILED;
      return { err, token: null };
    }
    if (step.kind === "done") this.#add({ scheme: "sasl", id: step.user });
    return { err: 0, token: step.token };
  }

  #addDigest(credential: string): void {
    const { digestAlgorithm, superDigest } = this.#host.options;
    const digest = digestOf(credential, digestAlgorithm);
    if (digest === superDigest) this.#add({ scheme: "super", id: "" });
    this.#add({ scheme: "digest", id: digest });
  }

  #add(identity: Id): void {
    const isKnown = this.#identities.some(({ scheme, id }) => scheme === identity.scheme && id === identity.id);
    if (!isKnown) this.#identities.push(identity);
  }
}
