import { Logger } from "@nestjs/common";
import { type ConnectOptions, InvalidArgumentError } from "@quorate/core";
import { checkNumber, invalidArgument, isSimulated } from "@quorate/core/internal";

/** The options of `connect()`, and those of the module. */
export interface QuorateModuleOptions extends ConnectOptions {
  /** The connect string: `host:port,host:port/chroot`, or an array of servers. */
  readonly servers: string | readonly string[];
  /**
   * The total time in milliseconds that shutdown waits for `client.drain()`, for decorated methods, and for the
   * client's other locks and taken items (without a signal, at most 3 s for those). After that, the module logs what is
   * still running or held and closes the client, which aborts the leases. A registered instance keeps serving for the
   * first half of this time, at most for 5 s. Default 28,000, as in `client.shutdown()`, or 10,000 for an
   * `app.close()` without a signal.
   *
   * @example
   * ```ts
   * const imports = [QuorateModule.forRoot({ servers: "zk1:2181", shutdownTimeoutMs: 10_000 })];
   * ```
   *
   * @remarks
   * Locks are awaited, and their holders are asked to stop, as in `client.shutdown()` with this timeout. But the
   * `onApplicationShutdown()` hooks wait for a locked method even if it has never read its signal, and a method that
   * starts during the wait for other locks can add this time again.
   *
   * Without this option, the `onModuleDestroy()` hooks start after at most 10 s, or after 7 s if a lock is held. After
   * a signal, the wait for jobs continues after those hooks.
   *
   * The HTTP server gets at least 1 s for its requests. If the time ends there, calls that wait for a lock reject with
   * AbortedError. Calls that hold a lock get one more second; then the client closes early, and they reject too.
   *
   * The time in the application's own hooks does not count. But during shutdown no call waits longer for a lock than
   * this timeout or 1 s, whichever is more.
   *
   * After the HTTP server has closed, a `@WithLock()` call that is still waiting for its lock gets at most 1 s more,
   * and then rejects with AbortedError. That limit does not apply to a call made by a running locked method.
   *
   * A microservice ignores the signal's name in `app.close("SIGTERM")`, so it must use `enableShutdownHooks()`.
   */
  readonly shutdownTimeoutMs?: number | undefined;
  /** Default: Nest's `Logger`, with the context `Quorate`. `false` logs nothing. */
  readonly logger?: ConnectOptions["logger"];
}

/** The class for `useClass` and `useExisting` of `QuorateModule.forRootAsync()`. */
export interface QuorateOptionsFactory {
  createQuorateOptions(): QuorateModuleOptions | Promise<QuorateModuleOptions>;
}

export interface ResolvedOptions {
  readonly servers: string | readonly string[];
  readonly shutdownTimeoutMs: number | undefined;
  readonly connectOptions: ConnectOptions;
}

/**
 * Checks the module's own options; `connect()` checks the others.
 *
 * @throws InvalidArgumentError
 */
export function resolveOptions(options: QuorateModuleOptions): ResolvedOptions {
  // The value is not shown: a connect string that was passed by mistake may contain a secret.
  if (typeof options !== "object" || options === null) {
    throw new InvalidArgumentError(`options must be an object, got ${typeof options}`, context);
  }
  // Nest's logger would print each of a simulation's deliberate faults.
  const { servers, shutdownTimeoutMs, logger = isSimulated() ? undefined : defaultLogger(), ...others } = options;
  if (typeof servers !== "string" && !Array.isArray(servers))
    throw invalidArgument("servers", "a connect string or an array of servers", servers, context);
  if (shutdownTimeoutMs !== undefined)
    checkNumber("shutdownTimeoutMs", shutdownTimeoutMs, { min: 0, max: Number.POSITIVE_INFINITY }, context);
  return { servers, shutdownTimeoutMs, connectOptions: { ...others, logger } };
}

export function defaultLogger(): Logger {
  return new Logger("Quorate");
}

const context = { op: "QuorateModule" };
