import {
  EncodingError,
  ErrorCode,
  type MultiReadOperation,
  type Operation,
  type OperationName,
  QuorateError,
  type QuorateErrorDetails,
  type Reply,
  type Stat,
} from "@quorate/protocol";
import { onAbort } from "../async/abort.ts";
import { aborted, type CallOptions, withDeadline, withDeadlineSignal } from "../async/deadline.ts";
import { type WaitLimit, type WaitOptions } from "../async/gate.ts";
import { type OperationTrace, operationChannel, traced } from "../diagnostics/tracing.ts";
import type { Capability } from "../driver/capability.ts";
import {
  ClosedError,
  ConnectionLossError,
  EphemeralLimitError,
  type Outcome,
  SessionExpiredError,
  TooLargeError,
  UnsupportedError,
} from "../errors/client-errors.ts";
import { errorFromServer, ignoreNoNode, NoAuthError, NoNodeError, ServerError } from "../errors/server-errors.ts";
import type { RetryPolicy } from "../retry/retry-policy.ts";
import { retrying } from "../retry/retry-policy.ts";
import type { RandomSource } from "../runtime/random.ts";
import { timers } from "../time/timers.ts";
import { joinPath } from "../znode/path.ts";

/**
 * How to handle a lost answer. Every intent repeats a request that provably was not applied.
 *
 * - `read`: repeat it, in the next session too.
 * - `write`: do not repeat it.
 * - `checked-write`: guarded by a version: repeat it within the same session if it provably was not applied.
 */
export type Intent = "read" | "write" | "checked-write";

export interface CallerOptions {
  readonly retry: RetryPolicy;
  readonly random: RandomSource;
  readonly operationTimeoutMs: number;
  readonly chroot: Chroot;
  /** Whether operations go on in the next session when this one ends. */
  readonly outlivesSession: boolean;
  /** The sender of the requests. Default the route itself. */
  readonly pool?: Pick<Route, "request"> | undefined;
}

const sent: unique symbol = Symbol.for("@quorate/sent");
export const subject: unique symbol = Symbol.for("@quorate/subject");
export const beforeLateWrite: unique symbol = Symbol.for("@quorate/beforeLateWrite");
export const storedVersion: unique symbol = Symbol.for("@quorate/storedVersion");

/** Messages from a composed operation to the calls that it makes. The keys are symbols, so that no option of the caller's has these names. */
export interface CallBounds extends CallOptions {
  /** Called before a request is sent. A call without signal and time limit may skip it. */
  readonly [sent]?: () => void;
  /** For errors: the method and path that the application called, if the request is another. */
  readonly [subject]?: CallSubject;
  /** Awaited before a write is retried, or is sent after a wait for a connection. It throws if the write is out of date by then. */
  readonly [beforeLateWrite]?: (() => Promise<void>) | undefined;
  /** For `set()`: a `version` that was read from a stat. It is negative after 2^31 writes, which the option does not allow. */
  readonly [storedVersion]?: number;
}

/** Sends operations by a route: waits for a connection, repeats requests where that is safe, and keeps to the caller's bounds. */
export class RequestExecutor {
  readonly #route: Route;
  readonly #sender: Pick<Route, "request">;
  readonly #options: CallerOptions;

  constructor(route: Route, options: CallerOptions) {
    this.#route = route;
    this.#sender = options.pool ?? route;
    this.#options = options;
  }

  get chroot(): Chroot {
    return this.#options.chroot;
  }

  get random(): RandomSource {
    return this.#options.random;
  }

  get outlivesSession(): boolean {
    return this.#options.outlivesSession;
  }

  /** The capabilities that the driver and the server in use share. */
  get capabilities(): ReadonlySet<Capability> {
    return this.#route.capabilities;
  }

  /** The data of a znode that is created without data: null if the driver can write it. */
  get noData(): Uint8Array | null {
    return this.capabilities.has("null-data") ? null : new Uint8Array(0);
  }

  get sessionId(): bigint | undefined {
    return this.#route.sessionId;
  }

  /**
   * Paths in `operation` are the server's. An unbounded request leaves before this returns if there is a connection, so that calls made in one tick
   * leave in one write.
   */
  call<Name extends OperationName>(
    operation: Operation<Name>,
    intent: Intent,
    callOptions: CallBounds = {},
  ): Promise<Reply<Name>> {
    const run = (): Promise<Reply<Name>> => {
      const { signal, timeoutMs } = callOptions;
      const needsTimer = timeoutMs !== undefined && timeoutMs !== Number.POSITIVE_INFINITY;
      if (!this.#route.connected || needsTimer || (signal !== undefined && !isLive(signal))) {
        return this.#persist(operation, intent, callOptions);
      }
      const { sessionId, seenZxid } = this.#route;
      const recover = (error: Error): Promise<Reply<Name>> => {
        const failed = { error, sessionId, seenZxid };
        if (!this.#mayRepeat(error, intent, lossIn(failed))) throw this.#named(error, operation, callOptions);
        return this.#persist(operation, intent, callOptions, failed);
      };
      if (signal === undefined) return this.#sender.request(operation).catch(recover);
      // Most requests succeed at the first attempt, which needs neither a signal of its own nor a retry loop.
      return new Promise((resolve, reject) => {
        callOptions[sent]?.();
        const off = onAbort(signal, () => {
          const { op, path } = callOptions[subject] ?? subjectOf(operation as Operation, this.chroot);
          reject(aborted(signal, { op, path, outcome: () => (intent === "read" ? "not-applied" : "unknown") }));
        });
        this.#sender.request(operation).then(
          (reply) => {
            off();
            resolve(reply);
          },
          (error: Error) => {
            off();
            if (!signal.aborted) resolve(new Promise((retried) => retried(recover(error))));
          },
        );
      });
    };
    return operationChannel.hasSubscribers ? traced(operationChannel, traceOf(operation as Operation), run) : run();
  }

  /** @param failed an earlier attempt */
  async #persist<Name extends OperationName>(
    operation: Operation<Name>,
    intent: Intent,
    callOptions: CallBounds,
    failed?: Failure,
  ): Promise<Reply<Name>> {
    const refusal = this.#route.cannot(operation as Operation);
    if (refusal !== undefined) throw this.#named(refusal, operation, callOptions);
    const { retry: policy, random, operationTimeoutMs } = this.#options;
    // The caller's own time limit, longer or shorter, replaces this one.
    const limit: WaitLimit | undefined =
      callOptions.timeoutMs === undefined
        ? { ms: operationTimeoutMs, since: timers.performance.now(), option: "operationTimeoutMs" }
        : undefined;
    const isOver = (): boolean => limit !== undefined && timers.performance.now() >= limit.since + limit.ms;
    let first = failed;
    let lost = failed && lossIn(failed);
    let isSent = false;
    let isLate = failed !== undefined;
    const attempt = async (signal: AbortSignal): Promise<Reply<Name>> => {
      if (first !== undefined) {
        const { error } = first;
        first = undefined;
        throw error;
      }
      if (!this.#route.connected) {
        isLate = true;
        await this.#route.whenConnected({ signal, limit });
      }
      if (lost !== undefined && intent === "checked-write") {
        const isNew = await wasNotApplied(this.#route, operation as Operation, lost, random);
        // This ends the retries: the caller gets the error of the lost attempt, see below.
        if (!isNew) throw new Error("nobody can tell whether it was applied");
        lost = undefined;
      }
      const recheck = callOptions[beforeLateWrite];
      if (isLate && intent !== "read" && recheck !== undefined) {
        await recheck();
        signal.throwIfAborted();
      }
      isLate = true;
      const { sessionId, seenZxid } = this.#route;
      try {
        isSent = true;
        callOptions[sent]?.();
        return await this.#sender.request(operation);
      } catch (error) {
        isSent = false;
        lost ??= lossIn({ error: error as Error, sessionId, seenZxid });
        throw error;
      }
    };
    const repeated = (signal: AbortSignal): Promise<Reply<Name>> =>
      retrying(() => attempt(signal), {
        policy,
        random,
        signal,
        shouldRetry: (error) => !isOver() && this.#mayRepeat(error, intent, lost),
      }).catch((error: unknown) => {
        // While the fate of a write is unknown, the caller gets the error that made it so.
        throw lost === undefined || intent === "read" ? error : lost.error;
      });
    const outcome = (): Outcome => (intent !== "read" && (isSent || lost !== undefined) ? "unknown" : "not-applied");
    const { op, path } = callOptions[subject] ?? subjectOf(operation as Operation, this.chroot);
    try {
      return await withDeadlineSignal(callOptions, { op, path, outcome }, repeated);
    } catch (error) {
      throw this.#named(error, operation, callOptions);
    }
  }

  /** @param lost the attempt, if any, whose fate is unknown */
  #mayRepeat(error: Error, intent: Intent, lost: Failure | undefined): boolean {
    if (error instanceof ServerError) return notTaken.has(error.serverCode);
    if (error instanceof ConnectionLossError) {
      if (intent === "read" || error.outcome === "not-applied") return true;
      return intent === "checked-write" && lost?.sessionId === this.#route.sessionId;
    }
    if (!(error instanceof SessionExpiredError) || !this.#options.outlivesSession) return false;
    return intent === "read" || error.outcome === "not-applied";
  }

  #named<Name extends OperationName>(error: unknown, operation: Operation<Name>, callOptions: CallBounds): unknown {
    return withCallerNames(error, operation as Operation, this.chroot, callOptions[subject]);
  }
}

/** False for a value that is not a signal too: `withDeadlineSignal()` reports that. */
function isLive(signal: unknown): boolean {
  return (signal as { readonly aborted?: unknown } | null)?.aborted === false;
}

/** Temporary refusals, before anything was applied: the session has just moved to another server, or this one is overloaded. */
const notTaken: ReadonlySet<number> = new Set([ErrorCode.SESSION_MOVED, ErrorCode.THROTTLED_OP]);

/** A failed attempt, and the client's knowledge when it was made. */
export interface Failure {
  readonly error: Error;
  readonly sessionId: bigint | undefined;
  /** The newest zxid seen until then. */
  readonly seenZxid: bigint | undefined;
}

/** The attempt if its answer was lost, so that its fate is unknown. */
function lossIn(failed: Failure): Failure | undefined {
  return failed.error instanceof ConnectionLossError && failed.error.outcome === "unknown" ? failed : undefined;
}

/**
 * Whether a write guarded by a version provably was not applied when its answer was lost. The version alone does not prove it: after the write,
 * someone may have deleted the znode and created it again with the same version. So its czxid must show that it is the znode from before the write.
 * The fate of requests on the old connection is decided by then: the leader takes a session's writes in order, takes that of the `quorumSync` after
 * them, and refuses late ones that come through another server (SESSION_MOVED).
 */
async function wasNotApplied(
  route: Route,
  operation: Operation,
  lost: Failure,
  random: RandomSource,
): Promise<boolean> {
  const { seenZxid } = lost;
  if (lost.sessionId !== route.sessionId || seenZxid === undefined || !("version" in operation)) return false;
  const { op, path, version } = operation;
  const caughtUp = quorumSync((write) => route.request(write), route.capabilities, path, random.uuid());
  const [, stat] = await Promise.all([caughtUp, statOf(route, path)]);
  if (stat === undefined || stat.czxid > seenZxid) return false;
  return version === (op === "setAcl" ? stat.aversion : stat.version);
}

async function statOf(route: Route, path: string): Promise<Stat | undefined> {
  return (await ignoreNoNode(route.request({ op: "exists", path, watch: false })))?.stat;
}

/**
 * Lets later reads see everything that was committed or is under way. A `sync` does not ensure that if the server in use is the leader: the leader
 * responds immediately, even while proposals are pending (ZOOKEEPER-1675). But it orders every write after all of them, even a write that it rejects.
 * So this function deletes a znode that does not exist.
 *
 * With `enableEagerACLCheck` a member rejects a forbidden write by itself, out of order and without the quorum. It does not check the operations of a
 * transaction early. For drivers without transactions, the znode's parent does not exist either, so the member has no ACL to check.
 *
 * @param uuid a new one, so that the znode cannot exist
 */
export async function quorumSync(
  send: (operation: Operation<"delete" | "multi">) => Promise<unknown>,
  capabilities: ReadonlySet<Capability>,
  path: string,
  uuid: string,
): Promise<void> {
  const deletion = { op: "delete", path: joinPath(path, `_sync_${uuid}/x`), version: -1 } as const;
  try {
    await send(capabilities.has("transactions") ? { op: "multi", operations: [deletion] } : deletion);
  } catch (error) {
    // The leader rejected it in order with all other writes.
    if (!(error instanceof NoNodeError || error instanceof NoAuthError)) throw error;
  }
}

/** The way that operations take: one session, or the client's current session. */
export interface Route {
  readonly connected: boolean;
  /** The id of the session that would carry a request now; undefined if there is none. */
  readonly sessionId: bigint | undefined;
  /** The capabilities that the driver and the server in use share. */
  readonly capabilities: ReadonlySet<Capability>;
  /** Why the driver or the server in use cannot perform this; undefined if they can. */
  cannot(operation: Operation): Error | undefined;
  /** The newest zxid that a server told in that session; undefined if the driver does not know. */
  readonly seenZxid: bigint | undefined;
  request<Name extends OperationName>(operation: Operation<Name>): Promise<Reply<Name>>;
  whenConnected(options: WaitOptions): Promise<void>;
}

function traceOf(operation: Operation): OperationTrace {
  return { op: operation.op, path: "path" in operation ? operation.path : undefined };
}

/** Sets bounds around all the requests that one write may take: nothing was applied as long as none was sent. */
export function withinAll<T>(
  callOptions: CallOptions,
  { op, path }: { readonly op: string; readonly path: string },
  run: (inner: CallBounds) => Promise<T>,
): Promise<T> {
  let outcome: Outcome = "not-applied";
  const onSent = (): void => {
    outcome = "unknown";
  };
  // This lists the fields because adding one to a copy of an object costs more than a microsecond.
  return withDeadline(callOptions, { op, path, outcome: () => outcome }, ({ signal, timeoutMs }) =>
    run({ signal, timeoutMs, [sent]: onSent }),
  );
}

/** Maps between the application's paths and the server's. */
export interface Chroot {
  /** The prefix, `""` for none. */
  readonly prefix: string;
  toServer(path: string): string;
  toClient(path: string): string;
}

const none: Chroot = { prefix: "", toServer: (path) => path, toClient: (path) => path };

/** @param path a valid absolute path; `/` or `""` stands for none */
export function chroot(path: string): Chroot {
  if (path === "" || path === "/") return none;
  return {
    prefix: path,
    toServer: (inner) => (inner === "/" ? path : path + inner),
    // Paths outside the prefix (such as the fixed /zookeeper/config of a reconfig) stay as they are.
    toClient: (outer) => {
      if (outer === path) return "/";
      return outer.startsWith(`${path}/`) ? outer.slice(path.length) : outer;
    },
  };
}

/** The methods behind requests with another name. */
const methods: Readonly<Partial<Record<string, string>>> = {
  create2: "create",
  createContainer: "create",
  createTtl: "create",
  getData: "get",
  setData: "set",
  getChildren: "children",
  getChildren2: "children",
  getEphemerals: "ephemerals",
  getAllChildrenNumber: "countDescendants",
  multi: "transaction",
};

/** The method that makes this request. */
function methodOf(op: string): string {
  return methods[op] ?? op;
}

/** A request in the caller's terms. */
export interface CallSubject {
  readonly op: string;
  /** The path as the caller wrote it. */
  readonly path?: string | undefined;
}

export function subjectOf(operation: Operation | MultiReadOperation, { toClient }: Chroot): CallSubject {
  return { op: methodOf(operation.op), path: "path" in operation ? toClient(operation.path) : undefined };
}

/** A driver's error names its request and the server's path, and the end of a session names neither; callers know the method and their own path. */
function withCallerNames(
  error: unknown,
  operation: Operation,
  paths: Chroot,
  called: CallSubject | undefined,
): unknown {
  if (!(error instanceof QuorateError)) return error;
  const { op, path } = called ?? namesIn(error, operation, paths);
  if (op === error.op && path === error.path) return error;
  const { cause } = error;
  if (error instanceof ServerError) return errorFromServer(error.serverCode, { op, path, cause, index: error.index });
  const Named = renamable.find((candidate) => error.constructor === candidate);
  if (Named === undefined) return error;
  const { outcome, endedBy, capability }: Details = error;
  return new Named(renamed(error, op, path), { op, path, cause, outcome, endedBy, capability });
}

function namesIn({ op, path }: QuorateError, operation: Operation, paths: Chroot): CallSubject {
  const asked = subjectOf(operation, paths);
  return {
    // A pooled request may fail as part of a `multi`, which the caller did not call.
    op: op === undefined || op === "multi" ? asked.op : methodOf(op),
    path: path === undefined ? asked.path : paths.toClient(path),
  };
}

interface Details extends QuorateErrorDetails {
  readonly outcome?: Outcome | undefined;
  readonly endedBy?: SessionExpiredError["endedBy"] | undefined;
  readonly capability?: UnsupportedError["capability"];
}

/** The classes whose constructors take a message and some of these details. */
const renamable: readonly (new (message: string, details: Details) => QuorateError)[] = [
  ConnectionLossError,
  SessionExpiredError,
  ClosedError,
  TooLargeError,
  EphemeralLimitError,
  UnsupportedError,
  EncodingError,
];

function renamed(error: QuorateError, op: string, path: string | undefined): string {
  const { message } = error;
  const about = error.op !== undefined && message.startsWith(error.op) ? op + message.slice(error.op.length) : message;
  return error.path === undefined || path === undefined ? about : about.replaceAll(error.path, path);
}
