import { ErrorCode, errorName, QuorateError, type QuorateErrorDetails, type ServerErrorName } from "@quorate/protocol";
import { SessionExpiredError, UnsupportedError } from "./client-errors.ts";

export interface ServerErrorDetails extends QuorateErrorDetails {
  /** Position of the failing operation in a transaction, from 0. */
  readonly index?: number | undefined;
  /** Facts beyond the code. */
  readonly reason?: string | undefined;
}

/** The server's answer was an error: the operation was not applied. `code` is the server's name for it. */
export class ServerError extends QuorateError {
  static override readonly name: string = "ServerError";
  readonly code: string;
  /** The number on the wire. */
  readonly serverCode: number;
  /** Position of the failing operation in its transaction, from 0; undefined outside transactions. */
  readonly index: number | undefined;

  constructor(serverCode: number, details: ServerErrorDetails = {}) {
    const name = errorName(serverCode);
    const code = name ?? "UNKNOWN_SERVER_ERROR";
    const { says, again } = name === undefined ? unknown : meanings[name];
    const about = [details.op, details.path].filter((part) => part !== undefined).join(" ");
    const at = details.index === undefined ? "" : `, operation ${details.index} of the transaction`;
    const why = details.reason === undefined ? "" : `: ${details.reason}`;
    super(`${about || "request"}: ${says}${why} (${serverCode}${at})`, {
      ...details,
      retryable: again === "may-succeed",
    });
    this.code = code;
    this.serverCode = serverCode;
    this.index = details.index;
  }
}

export class NoNodeError extends ServerError {
  static override readonly name: string = "NoNodeError";
}
export class NodeExistsError extends ServerError {
  static override readonly name: string = "NodeExistsError";
}
export class BadVersionError extends ServerError {
  static override readonly name: string = "BadVersionError";
}
export class NotEmptyError extends ServerError {
  static override readonly name: string = "NotEmptyError";
}
export class NoAuthError extends ServerError {
  static override readonly name: string = "NoAuthError";
}
export class AuthFailedError extends ServerError {
  static override readonly name: string = "AuthFailedError";
}
export class InvalidAclError extends ServerError {
  static override readonly name: string = "InvalidAclError";
}
export class NoChildrenForEphemeralsError extends ServerError {
  static override readonly name: string = "NoChildrenForEphemeralsError";
}
export class NotReadOnlyError extends ServerError {
  static override readonly name: string = "NotReadOnlyError";
}
export class NoWatcherError extends ServerError {
  static override readonly name: string = "NoWatcherError";
}

interface Meaning {
  readonly says: string;
  /**
   * The prospects of the same request when it is made again: `may-succeed` unchanged, `is-refused` until a person changes the request or the servers,
   * or `depends` on other clients' writes or on the session.
   */
  readonly again: "may-succeed" | "is-refused" | "depends";
  /** Default {@link ServerError}. */
  readonly Class?: typeof ServerError;
}

/** The errors that servers of 3.4 to 3.9 can answer. Codes that ZooKeeper's own servers never send are here for other implementations. */
const meanings: Readonly<Record<ServerErrorName, Meaning>> = {
  SYSTEM_ERROR: { says: "the server failed inside", again: "may-succeed" },
  RUNTIME_INCONSISTENCY: { says: "the server failed inside: a runtime inconsistency", again: "may-succeed" },
  DATA_INCONSISTENCY: { says: "the server failed inside: a data inconsistency", again: "may-succeed" },
  CONNECTION_LOSS: { says: "the server lost its own connection", again: "may-succeed" },
  MARSHALLING_ERROR: { says: "the server cannot read or serve the request; its log says why", again: "is-refused" },
  UNIMPLEMENTED: { says: "this server does not implement the operation", again: "is-refused" },
  OPERATION_TIMEOUT: { says: "the servers did not agree in time", again: "may-succeed" },
  BAD_ARGUMENTS: { says: "the server does not accept the arguments", again: "is-refused" },
  UNKNOWN_SESSION: { says: "the server does not know the session", again: "depends" },
  NEW_CONFIG_NO_QUORUM: { says: "the new members have no quorum", again: "may-succeed" },
  RECONFIG_IN_PROGRESS: { says: "another reconfiguration is under way", again: "may-succeed" },
  API_ERROR: { says: "the server refuses the request without a reason", again: "is-refused" },
  NO_NODE: { says: "no such znode", again: "depends", Class: NoNodeError },
  NO_AUTH: { says: "not permitted by the ACL", again: "is-refused", Class: NoAuthError },
  BAD_VERSION: { says: "the version is not the expected one", again: "depends", Class: BadVersionError },
  NO_CHILDREN_FOR_EPHEMERALS: {
    says: "an ephemeral znode cannot have children",
    again: "is-refused",
    Class: NoChildrenForEphemeralsError,
  },
  NODE_EXISTS: { says: "the znode exists already", again: "depends", Class: NodeExistsError },
  NOT_EMPTY: { says: "the znode has children", again: "depends", Class: NotEmptyError },
  SESSION_EXPIRED: { says: "the session has expired", again: "depends" },
  INVALID_CALLBACK: { says: "the server refuses the callback", again: "is-refused" },
  INVALID_ACL: { says: "the ACL is not valid", again: "is-refused", Class: InvalidAclError },
  AUTH_FAILED: { says: "authentication failed", again: "is-refused", Class: AuthFailedError },
  CLOSING: { says: "the server is closing the session", again: "may-succeed" },
  NOTHING: { says: "the server has nothing to answer", again: "may-succeed" },
  SESSION_MOVED: { says: "the session has moved to another server", again: "may-succeed" },
  NOT_READ_ONLY: {
    says: "the server is cut off from the quorum and serves reads only",
    again: "may-succeed",
    Class: NotReadOnlyError,
  },
  EPHEMERAL_ON_LOCAL_SESSION: {
    says: "the servers open local sessions, which cannot have ephemeral znodes (localSessionsUpgradingEnabled)",
    again: "is-refused",
  },
  NO_WATCHER: { says: "there is no such watch", again: "is-refused", Class: NoWatcherError },
  REQUEST_TIMEOUT: { says: "the servers did not answer in time", again: "may-succeed" },
  RECONFIG_DISABLED: { says: "the servers do not allow reconfiguration (reconfigEnabled)", again: "is-refused" },
  SESSION_CLOSED_REQUIRE_SASL_AUTH: {
    says: "the servers want authentication, by SASL or another scheme they name (sessionRequireClientSASLAuth, enforce.auth.schemes)",
    again: "is-refused",
    Class: AuthFailedError,
  },
  QUOTA_EXCEEDED: { says: "the quota is used up", again: "depends" },
  THROTTLED_OP: { says: "the server is overloaded and did not look at the request", again: "may-succeed" },
};

/** Nobody can tell whether it will pass: an error is better than endless retries. */
const unknown: Meaning = { says: "an error that this version does not know", again: "is-refused" };

/** Codes of the errors that the same request gets every time, until a person changes it or the servers. */
export const lastingRefusals: ReadonlySet<string> = new Set([
  ...Object.entries(meanings)
    .filter(([, { again }]) => again === "is-refused")
    .map(([code]) => code),
  "UNKNOWN_SERVER_ERROR",
]);

/** Whether the session is over. Two codes say so: servers from 3.5 on may have forgotten the session already. */
export function isSessionOver(serverCode: number): boolean {
  return serverCode === ErrorCode.SESSION_EXPIRED || serverCode === ErrorCode.UNKNOWN_SESSION;
}

/** The error for a server's code; codes that this version does not know give a plain {@link ServerError}. */
export function errorFromServer(serverCode: number, details: ServerErrorDetails = {}): QuorateError {
  if (isSessionOver(serverCode)) {
    return new SessionExpiredError(`${details.op ?? "request"}: the server says the session has expired`, {
      ...details,
      outcome: "not-applied",
    });
  }
  if (serverCode === ErrorCode.UNIMPLEMENTED) {
    return new UnsupportedError(`${details.op ?? "request"}: this server does not implement the operation`, details);
  }
  const name = errorName(serverCode);
  const { Class = ServerError } = name === undefined ? unknown : meanings[name];
  return new Class(serverCode, details);
}

/** Resolves with undefined if the server says that the znode does not exist. */
export async function ignoreNoNode<T>(work: Promise<T>): Promise<T | undefined> {
  try {
    return await work;
  } catch (error) {
    if (error instanceof NoNodeError) return undefined;
    throw error;
  }
}
