import type { Operation, OperationName, Reply } from "@quorate/protocol";
import { onAbort } from "../async/abort.ts";
import { Gate, type WaitOptions } from "../async/gate.ts";
import type { Logger } from "../diagnostics/logger.ts";
import { allCapabilities, type Means, offeredBy } from "../driver/capabilities.ts";
import type { Capability } from "../driver/capability.ts";
import type {
  CloseOptions,
  Connected,
  Credential,
  Driver,
  DriverOptions,
  DriverSession,
  ServerAddress,
} from "../driver/driver.ts";
import { ClosedError, SessionExpiredError } from "../errors/client-errors.ts";
import { cannot } from "../errors/unsupported.ts";
import type { Route } from "../operations/request-executor.ts";
import { certainUntil, marginOf } from "../time/clock.ts";
import { isSimulated, outsideSimulation } from "../time/simulation-scope.ts";
import { clampDelay, timers } from "../time/timers.ts";
import type { SessionLink } from "../watch/session-link.ts";
import type { WatchHub } from "../watch/watch-hub.ts";
import { EphemeralLedger } from "./ephemeral-ledger.ts";

export interface SessionHooks {
  connected(info: Connected): void;
  suspended(cause: Error): void;
  attemptFailed(server: ServerAddress, cause: Error): void;
  /** Final, and not called after `end()`. `fatal` if another session would fare no better. */
  ended(reason: Error, fatal: boolean): void;
}

/**
 * The life of one ZooKeeper session: opening, connected and suspended by turns, ended. It ends once: because the server says so, at the local
 * deadline or by `end()`. From then on it rejects everything.
 */
export class SessionCore implements Route, SessionLink {
  /** The client's watches, through which recipes arm watches in this session. */
  readonly watches: WatchHub;
  /** The capabilities that the driver and the session's last server share. */
  capabilities: ReadonlySet<Capability>;
  readonly logger: Logger;
  readonly ephemerals: EphemeralLedger;
  readonly #driver: Driver;
  readonly #session: DriverSession;
  readonly #marginMs: number | undefined;
  readonly #hooks: SessionHooks;
  readonly #gate = new Gate();
  readonly #controller = new AbortController();
  readonly #suspensionListeners = new Set<(cause: Error) => void>();
  readonly #closeListeners = new Set<() => void>();
  readonly #isSimulated = isSimulated();
  #lull: Lull | undefined;
  #info: Connected | undefined;
  #ended: Error | undefined;
  #endedAt: number | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    driver: Driver,
    options: DriverOptions,
    marginMs: number | undefined,
    watches: WatchHub,
    hooks: SessionHooks,
  ) {
    this.watches = watches;
    this.logger = options.logger;
    this.ephemerals = new EphemeralLedger(this, options.maxRequestBytes);
    this.#marginMs = marginMs;
    this.#hooks = hooks;
    this.#driver = driver;
    // Thousands of leases follow the signal for a moment each. With one follower that stays, its listener is made only once.
    onAbort(this.signal, () => {});
    this.capabilities = driver.capabilities;
    this.#session = driver.open(options, {
      connected: (info) => this.#connected(info),
      disconnected: ({ cause }) => this.#disconnected(cause),
      attemptFailed: ({ server, cause }) => this.#ended === undefined && hooks.attemptFailed(server, cause),
      expired: () => this.#lose(expiredByServer(), false),
      authFailed: ({ cause }) => this.#lose(cause, true),
      watch: (event) => {
        if (this.#ended !== undefined) return;
        if (event.type === "deleted") this.ephemerals.deleted(event.path);
        watches.dispatch(event);
      },
    });
  }

  get info(): Connected | undefined {
    return this.#info;
  }

  get sessionId(): bigint | undefined {
    return this.#info?.sessionId;
  }

  get seenZxid(): bigint | undefined {
    return this.#session.lastZxid;
  }

  get allTrying(): readonly ServerAddress[] {
    const { trying, allTrying = trying === undefined ? [] : [trying] } = this.#session;
    return allTrying;
  }

  get connected(): boolean {
    return this.#gate.isOpen;
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /**
   * A moment by `performance.now()`, milliseconds. After the session's end it is the moment of that end. If the machine has slept since the last
   * answer, the moment is earlier by that time, which the servers have counted.
   */
  get validUntil(): number {
    return this.#isCalledBySimulation ? outsideSimulation(() => this.#deadline()) : this.#deadline();
  }

  #deadline(): number {
    if (this.#endedAt !== undefined) return this.#endedAt;
    if (this.#info === undefined) return Number.NEGATIVE_INFINITY;
    const { negotiatedTimeoutMs } = this.#info;
    const marginMs = marginOf(negotiatedTimeoutMs, this.#marginMs);
    return certainUntil(this.#session, negotiatedTimeoutMs, marginMs);
  }

  /** The current time on the clock of `validUntil`, milliseconds. */
  get nowMs(): number {
    return this.#isCalledBySimulation ? outsideSimulation(() => timers.performance.now()) : timers.performance.now();
  }

  /** A real session must not take its timestamps and timers from a simulation. */
  get #isCalledBySimulation(): boolean {
    return !this.#isSimulated && isSimulated();
  }

  request<Name extends OperationName>(operation: Operation<Name>): Promise<Reply<Name>> {
    if (this.#isCalledBySimulation) return outsideSimulation(() => this.request(operation));
    const refusal = this.capabilities === allCapabilities ? undefined : this.cannot(operation as Operation);
    if (refusal !== undefined) return Promise.reject(refusal);
    if (this.#ended !== undefined) return Promise.reject(notSent(this.#ended, operation.op));
    const { op } = operation;
    const reply =
      op === "create2" || op === "create" || op === "delete" || op === "multi"
        ? this.ephemerals.send(operation as Operation, () => this.#session.request(operation))
        : this.#session.request(operation);
    this.#lull?.count(reply);
    return reply;
  }

  get means(): Means {
    const { name, capabilities } = this.#driver;
    return { name, capabilities, serverVersion: this.#info?.serverVersion };
  }

  /** While there is no connection, the next server may do better than the last. */
  cannot(operation: Operation): Error | undefined {
    return cannot(this.connected ? this.means : this.#driver, operation);
  }

  whenConnected(options: WaitOptions = {}): Promise<void> {
    return this.#gate.wait(options);
  }

  /** Calls `listener` whenever the connection goes away while the session may live. */
  onSuspended(listener: (cause: Error) => void): () => void {
    this.#suspensionListeners.add(listener);
    return () => this.#suspensionListeners.delete(listener);
  }

  /** Calls `listener` once, when `close()` is about to end this session. */
  beforeClose(listener: () => void): () => void {
    this.#closeListeners.add(listener);
    return () => this.#closeListeners.delete(listener);
  }

  /** Calls the listeners of `beforeClose()`. The session still accepts their requests. */
  announceClose(onError: (error: unknown) => void): void {
    for (const listener of this.#closeListeners) {
      this.#closeListeners.delete(listener);
      try {
        listener();
      } catch (error) {
        onError(error);
      }
    }
  }

  setServers(servers: readonly ServerAddress[]): void {
    this.#session.setServers(servers);
  }

  /** Calls `action` at a moment when no request is under way that could lose its answer by it. Resolves after that, or when `signal` aborts. */
  inLull(action: () => void, signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const finish = (): void => {
        this.#lull = undefined;
        unfollow();
        resolve();
      };
      const lull = new Lull(() => {
        if (this.#lull !== lull) return;
        action();
        finish();
      });
      const unfollow = onAbort(signal, finish);
      this.#lull = lull;
      // Answers come in order: this one comes after those to all earlier requests.
      lull.count(this.#session.request({ op: "exists", path: "/", watch: false }));
    });
  }

  addCredential(credential: Credential): Promise<void> {
    return this.#session.addCredential(credential);
  }

  /**
   * Ends the session. Tells a server too if that is possible within `timeoutMs` milliseconds and, while none is connected, before the session's
   * deadline. Resolves once the driver has released everything.
   */
  end(reason: Error, timeoutMs: number): Promise<void> {
    if (this.#isCalledBySimulation) return outsideSimulation(() => this.end(reason, timeoutMs));
    const boundMs = Math.min(timeoutMs, this.#tellableMs());
    this.#finish(reason, () => {}, { timeoutMs: boundMs, seek: true });
    return this.#session.close({ reason });
  }

  /** How long it makes sense to try to tell a server of the session's end. */
  #tellableMs(): number {
    if (this.connected) return Number.POSITIVE_INFINITY;
    if (this.#info === undefined) return openingMs;
    return Math.max(0, this.validUntil - timers.performance.now());
  }

  #connected(info: Connected): void {
    if (this.#ended !== undefined) return;
    this.#info = info;
    this.capabilities = offeredBy(this.means);
    this.#gate.open();
    this.#hooks.connected(info);
    this.#watchDeadline();
  }

  #disconnected(cause: Error): void {
    if (this.#ended !== undefined) return;
    this.#gate.shut();
    this.#hooks.suspended(cause);
    for (const listener of [...this.#suspensionListeners]) listener(cause);
  }

  /**
   * Sets one timer. When it fires, it checks how far answers have moved the deadline meanwhile. Timers stand still while the machine sleeps, so a
   * timer set to the deadline itself would come late by that time.
   */
  #watchDeadline(): void {
    timers.clearTimeout(this.#timer);
    if (this.#ended !== undefined) return;
    this.#lookIn(this.validUntil - timers.performance.now());
  }

  #lookIn(leftMs: number): void {
    this.#timer = timers.setTimeout(this.#look, Math.min(clampDelay(leftMs), lookEveryMs));
    this.#timer.unref();
  }

  readonly #look = (): void => {
    const leftMs = this.validUntil - timers.performance.now();
    if (leftMs > 0) this.#lookIn(leftMs);
    // After a blocked event loop, unread answers may lie in the socket: they count.
    else timers.setImmediate(() => this.#checkDeadline());
  };

  #checkDeadline(): void {
    if (this.#ended !== undefined) return;
    if (timers.performance.now() < this.validUntil) return this.#watchDeadline();
    this.#lose(deadlinePassed(), false);
  }

  #lose(reason: Error, fatal: boolean): void {
    this.#finish(reason, () => this.#hooks.ended(reason, fatal));
  }

  /** @param tell runs before the signal aborts, so that the signal's listeners find the owner in its new state */
  #finish(reason: Error, tell: () => void, closing: CloseOptions = {}): void {
    if (this.#ended !== undefined) return;
    this.#endedAt = Math.min(this.validUntil, timers.performance.now());
    this.#ended = reason;
    timers.clearTimeout(this.#timer);
    this.#suspensionListeners.clear();
    this.#closeListeners.clear();
    this.ephemerals.close();
    void this.#session.close({ ...closing, reason });
    this.#gate.fail(notSent(reason));
    try {
      tell();
    } finally {
      this.#controller.abort(reason);
    }
  }
}

/**
 * The longest time after waking until a session notices by itself that the machine has slept. A caller that asks for its deadline notices at once.
 */
const lookEveryMs = 250;

/**
 * How long the end of a session may wait for the answer that opens the session, milliseconds: without that answer there is nothing to tell the
 * server, which would keep the session for its whole timeout.
 */
const openingMs = 250;

function expiredByServer(): SessionExpiredError {
  return new SessionExpiredError("the server says that the session has expired");
}

function deadlinePassed(): SessionExpiredError {
  return new SessionExpiredError("the local deadline passed: no server confirmed the session in time", {
    endedBy: "deadline",
  });
}

/** Waits for a moment in which none of the counted requests is under way. */
export class Lull {
  readonly #found: () => void;
  #underWay = 0;

  /** @param found called once, before the callers that wait for the last answer go on */
  constructor(found: () => void) {
    this.#found = found;
  }

  count(reply: Promise<unknown>): void {
    this.#underWay++;
    const over = (): void => {
      if (--this.#underWay === 0) this.#found();
    };
    reply.then(over, over);
  }
}

/** The error for a request that was never sent because the session or client had ended. */
export function notSent(reason: Error, op?: string): Error {
  const details = { op, outcome: "not-applied", cause: reason } as const;
  if (reason instanceof ClosedError) return new ClosedError(reason.message, details);
  if (!(reason instanceof SessionExpiredError)) return reason;
  return new SessionExpiredError(reason.message, { ...details, endedBy: reason.endedBy });
}
