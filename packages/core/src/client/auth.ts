import { types } from "node:util";
import { typeOf } from "../arguments/describe-value.ts";
import type { Credential, SaslCredential } from "../driver/driver.ts";
import type { SaslMechanism } from "../driver/sasl-mechanism.ts";
import { InvalidArgumentError } from "../errors/client-errors.ts";

/** An identity to authenticate with. */
export type Auth =
  | { readonly scheme: "digest"; readonly username: string; readonly password: string }
  | { readonly scheme: "sasl"; readonly username: string; readonly password: string }
  | { readonly scheme: "sasl"; readonly mechanism: SaslMechanism }
  | { readonly scheme: string; readonly credential: Uint8Array | string };

/** The method that received the identity, for error messages. */
type Op = "connect" | "addAuth";

export interface Credentials {
  readonly credentials: readonly Credential[];
  readonly sasl: SaslCredential | undefined;
  readonly saslMechanism?: SaslMechanism;
}

/**
 * Splits the `auth` option into `auth` packets and the SASL identity.
 *
 * @throws InvalidArgumentError if an identity is incomplete. The message never contains the secret.
 */
export function credentialsOf(auth: Auth | readonly Auth[] | undefined): Credentials {
  const op = "connect";
  const all = auth === undefined ? [] : isList(auth) ? auth : [auth];
  const isSasl = ({ scheme }: Auth): boolean => scheme === "sasl";
  for (const one of all) checkShape(op, one);
  const [first, second] = all.filter(isSasl);
  if (second !== undefined) throw invalid(op, "only one sasl identity is allowed");
  const credentials = all.filter((one) => !isSasl(one)).map((one) => credentialOf(one, op));
  if (first !== undefined && "mechanism" in first) {
    return { credentials, sasl: undefined, saslMechanism: checkMechanism(first.mechanism) };
  }
  return {
    credentials,
    sasl: first && { username: requiredString(op, first, "username"), password: requiredString(op, first, "password") },
  };
}

/**
 * The `auth` packet's content for one identity.
 *
 * @throws InvalidArgumentError as {@link credentialsOf}
 */
export function credentialOf(auth: Auth, op: Op): Credential {
  checkShape(op, auth);
  const { scheme } = auth;
  if (scheme === "sasl") throw invalid(op, "a sasl identity must be passed to connect()");
  if ("credential" in auth) {
    const { credential } = auth;
    if (typeof credential === "string") return { scheme, credential: Buffer.from(credential) };
    if (types.isUint8Array(credential)) return { scheme, credential };
    throw invalid(
      op,
      `credential of scheme ${JSON.stringify(scheme)} must be a string or a Uint8Array, got ${typeOf(credential)}`,
    );
  }
  const username = requiredString(op, auth, "username");
  if (username.includes(":")) throw invalid(op, "a digest username must not contain a colon");
  return { scheme, credential: Buffer.from(`${username}:${requiredString(op, auth, "password")}`) };
}

function checkMechanism(mechanism: SaslMechanism): SaslMechanism {
  const { name, start } = Object(mechanism) as Partial<Record<keyof SaslMechanism, unknown>>;
  if (typeof name === "string" && typeof start === "function") return mechanism;
  throw invalid("connect", `mechanism must be an object with a name and a start() method, got ${typeOf(mechanism)}`);
}

function isList(auth: Auth | readonly Auth[]): auth is readonly Auth[] {
  return Array.isArray(auth);
}

function checkShape(op: Op, auth: Auth): void {
  if (typeof auth !== "object" || auth === null)
    throw invalid(op, `an identity must be an object, got ${typeOf(auth)}`);
  requiredString(op, auth, "scheme");
}

function requiredString(op: Op, auth: Auth, name: "scheme" | "username" | "password"): string {
  const value = (auth as Partial<Record<typeof name, unknown>>)[name];
  if (typeof value === "string" && value !== "") return value;
  const owner = name === "scheme" ? "an identity" : `scheme ${JSON.stringify(auth.scheme)}`;
  throw invalid(
    op,
    `${name} of ${owner} must be a non-empty string, got ${value === "" ? "an empty string" : typeOf(value)}`,
  );
}

function invalid(op: Op, problem: string): InvalidArgumentError {
  return new InvalidArgumentError(`auth: ${problem}`, { op });
}
