import type { Acl } from "@quorate/protocol";
import { checkedFlag, checkOptions, defineOptions, describeValue, type OptionNames } from "../arguments/arguments.ts";
import { guardedRandom, type Logger, silentLogger, unfailing } from "../diagnostics/logger.ts";
import { isOpen } from "../driver/capabilities.ts";
import type { Capability } from "../driver/capability.ts";
import type { Credential, Driver, SaslCredential } from "../driver/driver.ts";
import type { RenewableTlsOptions, TlsOptions } from "../driver/tls-options.ts";
import { InvalidArgumentError } from "../errors/client-errors.ts";
import { unsupported } from "../errors/unsupported.ts";
import { type RetryOptions, type RetryPolicy, retryPolicy } from "../retry/retry-policy.ts";
import { type RandomSource, systemRandom } from "../runtime/random.ts";
import { messageOf } from "../runtime/realm.ts";
import { renewedTls } from "../transport/renewed-tls.ts";
import { wireDriver } from "../wire/wire-driver.ts";
import { checkAcl, openAcl } from "../znode/acl.ts";
import { type Auth, credentialsOf } from "./auth.ts";

export interface ConnectOptions {
  /** Session timeout to ask for, milliseconds; the server negotiates it into its own bounds. Default 10 000. */
  readonly sessionTimeoutMs?: number | undefined;
  /** Time limit for `connect()` as a whole, milliseconds. Default 15 000. */
  readonly connectTimeoutMs?: number | undefined;
  /**
   * Whether `connect()` waits for the first session. With false it resolves at once with a client in state `connecting`, which looks for a server
   * until it is closed: for processes that can start without one. Default true.
   */
  readonly waitForSession?: boolean | undefined;
  /**
   * The time limit for one attempt at one server (DNS, TCP, TLS, handshake), milliseconds. No attempt takes longer than the time that is left for
   * `connect()`, or before the session is lost. The client tries other servers meanwhile, so that a slow server holds up nobody. Default
   * `connectTimeoutMs`.
   */
  readonly attemptTimeoutMs?: number | undefined;
  /**
   * How long an operation without a `timeoutMs` of its own waits for a server before it rejects with ConnectionLossError, milliseconds. An
   * operation's `timeoutMs`, shorter or longer, replaces this limit. Default `sessionTimeoutMs`.
   */
  readonly operationTimeoutMs?: number | undefined;
  /**
   * How much earlier than the server the client gives up a session, milliseconds, less than `sessionTimeoutMs`. Default a quarter of the negotiated
   * timeout: the session's server tells the leader of its clients only every half tick, and a timeout is at least two ticks. A member that is cut off
   * from the leader still answers for `syncLimit` ticks: a longer margin covers that too. At most three quarters of the negotiated timeout count: a
   * session has to outlive the time between two pings.
   */
  readonly sessionMarginMs?: number | undefined;
  /** Cancels `connect()`. Once connected it has no effect: use `close()`. */
  readonly signal?: AbortSignal | undefined;
  /**
   * TLS towards the servers; `true` for the defaults. The client calls a function anew for each connection, so that certificates and authorities can
   * be renewed while it runs. While the function throws, or gives unusable options, the last good options serve, and the log says so. Default: plain
   * TCP.
   */
  readonly tls?: TlsOptions | (() => TlsOptions) | boolean | undefined;
  /** Identities presented at every connect. */
  readonly auth?: Auth | readonly Auth[] | undefined;
  /** Accept a server that is cut off from the quorum, for reading. Default false. */
  readonly readOnly?: boolean | undefined;
  /**
   * Whether the client follows the ensemble's configuration, so that it learns of servers that join by a reconfig, and moves to them in its turn. The
   * servers that it was given always stay. It uses others once they have proved to be reachable. Default false.
   */
  readonly followEnsemble?: boolean | undefined;
  /** Retries of reads over connection loss; `false` for none. */
  readonly retry?: RetryOptions | false | undefined;
  /** ACL of znodes created without one. Default open to anyone. */
  readonly acl?: readonly Acl[] | undefined;
  /** Largest request the servers take (their `jute.maxbuffer`), bytes. The paths of a session's ephemeral znodes may take 15/16 of it. Default 1 048 575. */
  readonly maxRequestBytes?: number | undefined;
  /** Default: the protocol in TypeScript. */
  readonly driver?: Driver | undefined;
  readonly logger?: Logger | undefined;
  /** Source of ids, shuffles and jitter. Default the system's. */
  readonly random?: RandomSource | undefined;
}

/** The order matters for misspelt names: of equally near options, the error suggests the first. */
const connectOptions: OptionNames<ConnectOptions> = defineOptions({
  connectTimeoutMs: true,
  sessionTimeoutMs: true,
  operationTimeoutMs: true,
  attemptTimeoutMs: true,
  sessionMarginMs: true,
  waitForSession: true,
  signal: true,
  tls: true,
  auth: true,
  readOnly: true,
  followEnsemble: true,
  retry: true,
  acl: true,
  maxRequestBytes: true,
  driver: true,
  logger: true,
  random: true,
});

export interface ResolvedOptions {
  readonly sessionTimeoutMs: number;
  readonly connectTimeoutMs: number;
  readonly attemptTimeoutMs: number;
  readonly operationTimeoutMs: number;
  readonly sessionMarginMs: number | undefined;
  readonly tls: RenewableTlsOptions | undefined;
  readonly credentials: readonly Credential[];
  readonly sasl: SaslCredential | undefined;
  readonly readOnly: boolean;
  readonly followEnsemble: boolean;
  readonly retry: RetryPolicy;
  readonly acl: readonly Acl[];
  readonly maxRequestBytes: number;
  readonly driver: Driver;
  readonly logger: Logger;
  readonly random: RandomSource;
}

/**
 * @throws InvalidArgumentError naming the option; never shows secrets
 * @throws UnsupportedError on an option that the driver cannot serve
 */
export function resolveOptions(options: ConnectOptions): ResolvedOptions {
  checkOptions(options, connectOptions, { op: "connect" });
  const sessionTimeoutMs = whole("sessionTimeoutMs", options.sessionTimeoutMs ?? 10_000);
  const connectTimeoutMs = positive("connectTimeoutMs", options.connectTimeoutMs ?? 15_000);
  const acl = options.acl ?? openAcl;
  checkAcl(acl, { op: "connect" });
  const logger =
    options.logger === undefined
      ? silentLogger
      : unfailing(withMethods("logger", options.logger, ["debug", "info", "warn", "error"]));
  const resolved: ResolvedOptions = {
    sessionTimeoutMs,
    connectTimeoutMs,
    attemptTimeoutMs: positive("attemptTimeoutMs", options.attemptTimeoutMs ?? connectTimeoutMs),
    operationTimeoutMs: positive("operationTimeoutMs", options.operationTimeoutMs ?? sessionTimeoutMs),
    sessionMarginMs: margin(options.sessionMarginMs, sessionTimeoutMs),
    tls: tlsOptions(options.tls, logger),
    ...credentialsOf(options.auth),
    readOnly: checkedFlag("option readOnly:", options.readOnly, { op: "connect" }),
    followEnsemble: checkedFlag("option followEnsemble:", options.followEnsemble, { op: "connect" }),
    retry: retryPolicy(options.retry),
    acl,
    maxRequestBytes: whole("maxRequestBytes", options.maxRequestBytes ?? 1_048_575),
    driver: withMethods("driver", options.driver ?? wireDriver(), ["open"]),
    logger,
    random:
      options.random === undefined
        ? systemRandom
        : guardedRandom(withMethods("random", options.random, ["float", "uuid"]), logger),
  };
  checkDriver(resolved);
  return resolved;
}

function checkDriver({ driver, tls, sasl, readOnly, acl }: ResolvedOptions): void {
  const wanted: readonly (readonly [Capability, boolean])[] = [
    ["tls", tls !== undefined],
    ["sasl", sasl !== undefined],
    ["read-only", readOnly],
    ["create-acl", !isOpen(acl)],
  ];
  for (const [capability, isWanted] of wanted) {
    if (isWanted && !driver.capabilities.has(capability)) throw unsupported(driver, capability, { op: "connect" });
  }
}

/** Checks methods now because the client calls them later, where it could report a missing one to nobody. */
function withMethods<T extends object>(name: string, value: T, methods: readonly (keyof T & string)[]): T {
  const missing = methods.find((method) => typeof value[method] !== "function");
  if (missing === undefined) return value;
  throw new InvalidArgumentError(`option ${name}: ${describeValue(value)} has no method ${missing}`, { op: "connect" });
}

function tlsOptions(tls: ConnectOptions["tls"], logger: Logger): RenewableTlsOptions | undefined {
  if (tls === undefined || tls === false) return undefined;
  if (tls === true) return {};
  if (typeof tls === "object" && tls !== null) return tls;
  if (typeof tls !== "function") {
    throw new InvalidArgumentError("option tls is neither a boolean nor an object nor a function", { op: "connect" });
  }
  try {
    return renewedTls(tls, logger);
  } catch (cause) {
    const reason = messageOf(cause);
    throw new InvalidArgumentError(`option tls: ${reason}`, { op: "connect", cause });
  }
}

function margin(value: number | undefined, sessionTimeoutMs: number): number | undefined {
  if (value === undefined) return undefined;
  if (positive("sessionMarginMs", value) < sessionTimeoutMs) return value;
  throw invalid("sessionMarginMs", value, `less than sessionTimeoutMs, ${sessionTimeoutMs}`);
}

/** The range of timers, and of 32 bits on the wire. */
function positive(name: string, value: number): number {
  if (typeof value === "number" && value >= 1 && value <= 2 ** 31 - 1) return value;
  throw invalid(name, value, "a number within 1..2^31-1");
}

function whole(name: string, value: number): number {
  if (Number.isInteger(positive(name, value))) return value;
  throw invalid(name, value, "a whole number");
}

function invalid(name: string, value: unknown, wanted: string): InvalidArgumentError {
  return new InvalidArgumentError(`option ${name}: ${describeValue(value)} is not ${wanted}`, { op: "connect" });
}
