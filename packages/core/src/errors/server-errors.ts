import { ErrorCode, errorName, QuorateError, type QuorateErrorDetails, type ServerErrorName } from "@quorate/protocol";
import { SessionExpiredError, UnsupportedError } from "./client-errors.ts";

export interface ServerErrorDetails extends QuorateErrorDetails {
  /** The zero-based index of the failed operation in a transaction. */
  readonly index?: number | undefined;
  /** Additional detail for the message. */
  readonly reason?: string | undefined;
}

/**
 * The server responded with an error, and did not apply the operation. `code` is ZooKeeper's name for the error.
 *
 * Some rare codes:
 *
 * - `REQUEST_TIMEOUT`, `OPERATION_TIMEOUT`, `SYSTEM_ERROR`, `RUNTIME_INCONSISTENCY`, `DATA_INCONSISTENCY`: a read met a
 *   timeout or an internal error, whose cause is in the server's log. A write rejects with ConnectionLossError instead.
 * - `MARSHALLING_ERROR`: the server could not decode the request, or is too old to know its type. See its log.
 * - `SESSION_MOVED`: the client handles it. If it recurs, two processes use one session.
 * - `EPHEMERAL_ON_LOCAL_SESSION`: the servers have `localSessionsEnabled=true`, and need
 *   `localSessionsUpgradingEnabled=true`. A transaction gets `SESSION_EXPIRED` instead.
 * - `API_ERROR`, `INVALID_CALLBACK`, `CLOSING`, `NOTHING`: no released server sends them to a correct client. Please
 *   report them.
 */
export class ServerError extends QuorateError {
  static override readonly name: string = "ServerError";
  readonly code: string;
  /** The numeric error code in the response. */
  readonly serverCode: number;
  /** The zero-based index of the failed operation in its transaction. Undefined outside transactions. */
  readonly index: number | undefined;

  constructor(serverCode: number, details: ServerErrorDetails = {}) {
    const name = errorName(serverCode);
    const code = name ?? "UNKNOWN_SERVER_ERROR";
    const { kind } = name === undefined ? unknownError : serverErrors[name];
    const call = [details.op, details.path].filter((part) => part !== undefined).join(" ");
    super(`${call || "request"}: ${describeServerCode(serverCode, details)}`, {
      ...details,
      retryable: kind === "transient",
    });
    this.code = code;
    this.serverCode = serverCode;
    this.index = details.index;
  }
}

/** The part of a ServerError's message that follows the name of the call. */
export function describeServerCode(serverCode: number, details: ServerErrorDetails = {}): string {
  const name = errorName(serverCode);
  const { description } = name === undefined ? unknownError : serverErrors[name];
  const position = details.index === undefined ? "" : `, operation ${details.index} of the transaction`;
  const implied = name === "NO_NODE" && details.op === "create" ? ": its parent does not exist" : "";
  const reason = details.reason === undefined ? implied : `: ${details.reason}`;
  return `${description}${reason} (${serverCode}${position})`;
}

/** The znode, or the parent of a new znode, does not exist. */
export class NoNodeError extends ServerError {
  static override readonly name: string = "NoNodeError";
}

/**
 * A znode already exists at this path.
 *
 * From `queue.failed.retry()`, it means that another item has the dead letter's key: retry after that item has left the
 * queue, or delete the dead letter.
 */
export class NodeExistsError extends ServerError {
  static override readonly name: string = "NodeExistsError";
}

/** The znode's version differs from the expected one. */
export class BadVersionError extends ServerError {
  static override readonly name: string = "BadVersionError";
}

/**
 * The znode cannot be deleted, because it has children.
 *
 * A recursive delete rejects with this code in two cases, after it has deleted part of the tree:
 *
 * - The delete has emptied the directory of a lock, an election, a schedule or a group of shards, and the contenders
 *   have rejoined. One of them now holds the lease. For a stuck lock, use `quorate unlock`.
 * - Other clients keep creating children for more than 5 seconds. Running groups and registrations do that, so stop
 *   their processes first.
 */
export class NotEmptyError extends ServerError {
  static override readonly name: string = "NotEmptyError";
}

/**
 * The ACL does not permit the operation.
 *
 * An ACL can also keep a recipe from deleting its own znode, as in a lock's release. The client then logs the error,
 * and retries every 30 s until its session ends. So other processes continue within a minute after you correct the ACL.
 * A znode that is not ephemeral, such as a `STATIC` entry, remains if the session ends first: delete it yourself.
 *
 * Correcting the ACL of the znode's directory is usually enough. The client must also be able to read the znode itself
 * in these cases:
 *
 * - a queue's claim, and a znode that is not ephemeral
 * - with the native driver: a member of a group or a double barrier, and a registration
 */
export class NoAuthError extends ServerError {
  static override readonly name: string = "NoAuthError";
}

/**
 * The server rejected a credential, or requires authentication.
 *
 * `SESSION_CLOSED_REQUIRE_SASL_AUTH` means that the servers have `sessionRequireClientSASLAuth`, or
 * `enforce.auth.enabled` with `enforce.auth.schemes`. Either `connect()` rejects, or the client closes after its first
 * request. Pass an identity in the `auth` option.
 */
export class AuthFailedError extends ServerError {
  static override readonly name: string = "AuthFailedError";
}

/**
 * The server rejected the ACL.
 *
 * The ACL is empty, has an unknown scheme, or uses the `auth` scheme although the client has not authenticated.
 */
export class InvalidAclError extends ServerError {
  static override readonly name: string = "InvalidAclError";
}

/** The parent is an ephemeral znode, which cannot have children. */
export class NoChildrenForEphemeralsError extends ServerError {
  static override readonly name: string = "NoChildrenForEphemeralsError";
}

/**
 * A write was sent to a read-only server.
 *
 * The server has lost its quorum. A client with `readOnly: true` stays connected to it until it finds a read-write
 * server.
 */
export class NotReadOnlyError extends ServerError {
  static override readonly name: string = "NotReadOnlyError";
}

/** The watch to remove or check does not exist. */
export class NoWatcherError extends ServerError {
  static override readonly name: string = "NoWatcherError";
}

interface ServerErrorInfo {
  readonly description: string;
  /**
   * What a retry of the same request can expect. `transient`: it may succeed. `permanent`: it fails until the request
   * or the servers' configuration changes. `conditional`: it depends on other clients' writes or on the session.
   */
  readonly kind: "transient" | "permanent" | "conditional";
  /** Default {@link ServerError}. */
  readonly Class?: typeof ServerError;
}

/** The errors of ZooKeeper 3.4 to 3.10. Codes that its servers never send are included for other implementations. */
const serverErrors: Readonly<Record<ServerErrorName, ServerErrorInfo>> = {
  SYSTEM_ERROR: { description: "internal server error", kind: "transient" },
  RUNTIME_INCONSISTENCY: { description: "internal server error: runtime inconsistency", kind: "transient" },
  DATA_INCONSISTENCY: { description: "internal server error: data inconsistency", kind: "transient" },
  CONNECTION_LOSS: { description: "the server lost its own connection", kind: "transient" },
  MARSHALLING_ERROR: {
    description: "the server failed to decode or process the request; see its log",
    kind: "permanent",
  },
  UNIMPLEMENTED: { description: "this server does not implement the operation", kind: "permanent" },
  OPERATION_TIMEOUT: { description: "the operation timed out in the ensemble", kind: "transient" },
  BAD_ARGUMENTS: { description: "the server rejected the arguments", kind: "permanent" },
  UNKNOWN_SESSION: { description: "the server does not know the session", kind: "conditional" },
  NEW_CONFIG_NO_QUORUM: { description: "the new members have no quorum", kind: "transient" },
  RECONFIG_IN_PROGRESS: { description: "another reconfiguration is in progress", kind: "transient" },
  API_ERROR: { description: "the server rejected the request without giving a reason", kind: "permanent" },
  NO_NODE: { description: "no such znode", kind: "conditional", Class: NoNodeError },
  NO_AUTH: { description: "not permitted by the ACL", kind: "permanent", Class: NoAuthError },
  BAD_VERSION: { description: "version mismatch", kind: "conditional", Class: BadVersionError },
  NO_CHILDREN_FOR_EPHEMERALS: {
    description: "an ephemeral znode cannot have children",
    kind: "permanent",
    Class: NoChildrenForEphemeralsError,
  },
  NODE_EXISTS: { description: "the znode already exists", kind: "conditional", Class: NodeExistsError },
  NOT_EMPTY: { description: "the znode has children", kind: "conditional", Class: NotEmptyError },
  SESSION_EXPIRED: { description: "the session has expired", kind: "conditional" },
  INVALID_CALLBACK: { description: "the server rejected the callback", kind: "permanent" },
  INVALID_ACL: { description: "the ACL is not valid", kind: "permanent", Class: InvalidAclError },
  AUTH_FAILED: { description: "authentication failed", kind: "permanent", Class: AuthFailedError },
  CLOSING: { description: "the server is closing the session", kind: "transient" },
  NOTHING: { description: "the server has no response to send", kind: "transient" },
  SESSION_MOVED: { description: "the session has moved to another server", kind: "transient" },
  NOT_READ_ONLY: {
    description: "the server is cut off from the quorum and serves reads only",
    kind: "transient",
    Class: NotReadOnlyError,
  },
  EPHEMERAL_ON_LOCAL_SESSION: {
    description: "the servers open local sessions, which cannot have ephemeral znodes (localSessionsUpgradingEnabled)",
    kind: "permanent",
  },
  NO_WATCHER: { description: "there is no such watch", kind: "permanent", Class: NoWatcherError },
  REQUEST_TIMEOUT: { description: "the servers did not respond in time", kind: "transient" },
  RECONFIG_DISABLED: { description: "the servers do not allow reconfiguration (reconfigEnabled)", kind: "permanent" },
  SESSION_CLOSED_REQUIRE_SASL_AUTH: {
    description:
      "the servers require authentication, by SASL or another configured scheme (sessionRequireClientSASLAuth, enforce.auth.schemes)",
    kind: "permanent",
    Class: AuthFailedError,
  },
  QUOTA_EXCEEDED: { description: "quota exceeded", kind: "conditional" },
  THROTTLED_OP: { description: "the server is overloaded and throttled the request", kind: "transient" },
};

/** An unknown error counts as permanent, because failing is better than retrying forever. */
const unknownError: ServerErrorInfo = { description: "unknown error code", kind: "permanent" };

/** The codes of errors that a retry cannot fix. */
export const permanentErrorCodes: ReadonlySet<string> = new Set([
  ...Object.entries(serverErrors)
    .filter(([, { kind }]) => kind === "permanent")
    .map(([code]) => code),
  "UNKNOWN_SERVER_ERROR",
]);

/**
 * Whether the code means that the session has ended. Since 3.5, a server that has already removed the session reports
 * UNKNOWN_SESSION.
 */
export function isSessionOver(serverCode: number): boolean {
  return serverCode === ErrorCode.SESSION_EXPIRED || serverCode === ErrorCode.UNKNOWN_SESSION;
}

/** Creates the error for a server's error code. An unknown code gives a plain {@link ServerError}. */
export function errorFromServer(serverCode: number, details: ServerErrorDetails = {}): QuorateError {
  if (isSessionOver(serverCode)) {
    return new SessionExpiredError(`${details.op ?? "request"}: the server reported that the session has expired`, {
      ...details,
      outcome: "not-applied",
    });
  }
  if (serverCode === ErrorCode.UNIMPLEMENTED) {
    const { op = "request" } = details;
    const hint = op === "createTtl" ? "; ttlMs requires extendedTypesEnabled=true on the servers" : "";
    return new UnsupportedError(`${op}: this server does not implement the operation${hint}`, details);
  }
  const name = errorName(serverCode);
  const { Class = ServerError } = name === undefined ? unknownError : serverErrors[name];
  return new Class(serverCode, details);
}

/** Resolves with undefined instead of rejecting with NoNodeError. */
export async function ignoreNoNode<T>(work: Promise<T>): Promise<T | undefined> {
  try {
    return await work;
  } catch (error) {
    if (error instanceof NoNodeError) return undefined;
    throw error;
  }
}

/** Resolves with `"unreadable"` if the znode exists but the session has no permission to read it. */
export async function catchNoAuth<T>(reading: Promise<T>): Promise<T | "unreadable"> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof NoAuthError) return "unreadable";
    throw error;
  }
}
