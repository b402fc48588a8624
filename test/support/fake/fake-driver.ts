import type { MultiReply, Operation, OperationName, QuorateError, Reply } from "@quorate/protocol";
import { allCapabilities } from "../../../packages/core/src/driver/capabilities.ts";
import type { Capability } from "../../../packages/core/src/driver/capability.ts";
import type {
  CloseOptions,
  Connected,
  Driver,
  DriverEvents,
  DriverOptions,
  DriverSession,
  ServerAddress,
  WatchEvent,
} from "../../../packages/core/src/driver/driver.ts";
import {
  ClosedError,
  ConnectionLossError,
  type Outcome,
  SessionExpiredError,
} from "../../../packages/core/src/errors/client-errors.ts";
import { errorFromServer } from "../../../packages/core/src/errors/server-errors.ts";
import { failedOperation } from "../../../packages/core/src/wire/request-errors.ts";
import { RequestError } from "../../../packages/testing/src/embedded/requests/outcome.ts";
import { flushMicrotasks } from "./turns.ts";
import { type Listener, ZnodeTree } from "./znode-tree.ts";

/** A request that the test has not responded to yet. */
export interface PendingRequest {
  readonly operation: Operation;
  readonly sentAt: number;
  resolve(reply: object): void;
  reject(error: Error): void;
}

/** A driver for which the test plays the server. */
export class FakeDriver implements Driver {
  readonly name = "fake";
  /** The znodes that `serve()` responds from. */
  readonly tree: ZnodeTree;
  capabilities: ReadonlySet<Capability> = allCapabilities;
  readonly sessions: FakeSession[] = [];

  readonly #ids: bigint;

  /** @param ids session ids start after this number */
  constructor(tree: ZnodeTree = new ZnodeTree(), ids: bigint = 0n) {
    this.tree = tree;
    this.#ids = ids;
  }

  open(options: DriverOptions, events: DriverEvents): FakeSession {
    const session = new FakeSession(options, events, this.#ids + BigInt(this.sessions.length + 1), this.tree);
    this.sessions.push(session);
    return session;
  }

  /** The most recently opened session. */
  get session(): FakeSession {
    const session = this.sessions.at(-1);
    if (session === undefined) throw new Error("no session was opened");
    return session;
  }
}

export class FakeSession implements DriverSession {
  readonly options: DriverOptions;
  readonly id: bigint;
  readonly added: { readonly credential: Uint8Array; resolve(): void; reject(error: Error): void }[] = [];
  /** The pending requests, oldest first. */
  readonly open: PendingRequest[] = [];
  /** Everything that was ever sent, as `op path`. */
  readonly log: string[] = [];
  servers: readonly ServerAddress[];
  acknowledgedAt: number | undefined;
  readonly silentFrom: number | undefined = undefined;
  readonly needsWriteBeforeLease: boolean = false;
  lastZxid = 10n;
  closeCalls = 0;
  /** The options of the first `close()`. */
  closing: CloseOptions | undefined;
  allTrying: readonly ServerAddress[] = [];
  closedFor: Error | undefined;
  /** Resolves `close()`. Undefined before `close()`, and unless `slowToClose` is set. */
  finishClosing: (() => void) | undefined;
  /** Whether `close()` waits for `finishClosing`. */
  slowToClose = false;
  readonly #events: DriverEvents;
  readonly #tree: ZnodeTree;
  readonly #onChange: Listener = (type, path) => {
    if (this.#connected) this.#emit("watch", { type, path, zxid: -1n });
    else this.#missed.push({ type, path, zxid: -1n });
  };
  /** Events to deliver on the next connect, when a real driver would restore its watches. */
  readonly #missed: WatchEvent[] = [];
  #connected = false;
  #muted = false;
  #closing: Promise<void> | undefined;

  constructor(options: DriverOptions, events: DriverEvents, id: bigint, tree: ZnodeTree) {
    this.options = options;
    this.servers = options.servers;
    this.id = id;
    this.#events = events;
    this.#tree = tree;
  }

  request<Name extends OperationName>(request: Operation<Name>): Promise<Reply<Name>> {
    const operation = request as Operation;
    if (this.closedFor !== undefined) return Promise.reject(this.closedFor);
    if (!this.#connected) return Promise.reject(lossOf(operation, "not-applied"));
    this.log.push(`${operation.op} ${"path" in operation ? operation.path : ""}`.trim());
    return new Promise((resolve, reject) => {
      this.open.push({ operation, sentAt: performance.now(), resolve: resolve as (reply: object) => void, reject });
    });
  }

  addCredential({ credential }: { readonly credential: Uint8Array }): Promise<void> {
    if (this.closedFor !== undefined) return Promise.reject(this.closedFor);
    return new Promise((resolve, reject) => this.added.push({ credential, resolve, reject }));
  }

  holdLease(): () => void {
    return () => {};
  }

  async sendHeartbeat(): Promise<boolean> {
    return false;
  }

  closeAtExit(): Iterator<void> | undefined {
    return undefined;
  }

  setServers(servers: readonly ServerAddress[]): void {
    this.servers = servers;
  }

  close(options: CloseOptions = {}): Promise<void> {
    const { reason = new ClosedError("closed") } = options;
    this.closeCalls++;
    this.closing ??= options;
    this.#muted = true;
    this.#connected = false;
    this.closedFor ??= reason;
    for (const { reject } of this.open.splice(0)) reject(this.closedFor);
    for (const { reject } of this.added.splice(0)) reject(this.closedFor);
    this.#closing ??= this.slowToClose
      ? new Promise((resolve) => {
          this.finishClosing = resolve;
        })
      : Promise.resolve();
    return this.#closing;
  }

  /** Connects the session. */
  async connect(info: Partial<Connected> = {}): Promise<void> {
    this.#connected = true;
    this.acknowledgedAt = performance.now();
    this.#emit("connected", {
      sessionId: this.id,
      negotiatedTimeoutMs: this.options.sessionTimeoutMs,
      safeTimeoutMs: info.negotiatedTimeoutMs ?? this.options.sessionTimeoutMs,
      server: this.servers[0] as ServerAddress,
      readOnly: false,
      ...info,
    });
    for (const event of this.#missed.splice(0)) this.#emit("watch", event);
    await flushMicrotasks();
  }

  /** Breaks the connection. Pending requests reject with an unknown outcome. */
  async disconnect(cause: Error = new Error("broken")): Promise<void> {
    this.#connected = false;
    for (const { operation, reject } of this.open.splice(0)) reject(lossOf(operation, "unknown"));
    this.#emit("disconnected", { cause });
    await flushMicrotasks();
  }

  /** Drops the connection without emitting `disconnected`, as if that event were still pending. */
  disconnectSilently(): void {
    this.#connected = false;
  }

  async expire(): Promise<void> {
    this.#connected = false;
    const reason = new SessionExpiredError("expired");
    for (const { reject } of this.open.splice(0)) reject(reason);
    this.closedFor ??= reason;
    this.#emit("expired");
    await flushMicrotasks();
  }

  /** Like `expire()`, but synchronous, so that the listener's exception reaches the caller. */
  endNow(): void {
    this.#events.expired();
  }

  async failAuth(cause: QuorateError): Promise<void> {
    this.#emit("authFailed", { cause });
    await flushMicrotasks();
  }

  async failAttempt(server: ServerAddress, cause: Error): Promise<void> {
    this.#emit("attemptFailed", { server, cause });
    await flushMicrotasks();
  }

  async delayWatches(): Promise<void> {
    this.#emit("watchesDelayed");
    await flushMicrotasks();
  }

  async fireWatch(type: "created" | "deleted" | "dataChanged" | "childrenChanged", path: string): Promise<void> {
    this.#emit("watch", { type, path, zxid: -1n });
    await flushMicrotasks();
  }

  /** Responds to the oldest request. */
  async respond(reply: object = {}): Promise<void> {
    const request = this.#take();
    this.acknowledgedAt = request.sentAt;
    request.resolve(reply);
    await flushMicrotasks();
  }

  /** Responds to the oldest request with a server error. */
  async respondWithError(serverCode: number, index?: number): Promise<void> {
    const { operation, sentAt, reject } = this.#take();
    this.acknowledgedAt = sentAt;
    const path = "path" in operation ? operation.path : undefined;
    reject(errorFromServer(serverCode, { op: operation.op, path, index }));
    await flushMicrotasks();
  }

  /** Serves the oldest `count` requests from the tree. By default, serves until no request is pending. */
  async serve(count: number = Number.POSITIVE_INFINITY): Promise<void> {
    await flushMicrotasks();
    for (let served = 0; served < count && this.open.length > 0; served++) {
      const { operation } = this.open[0] as PendingRequest;
      try {
        const reply = this.#tree.apply(operation, this.id, this.#onChange);
        const failed = operation.op === "multi" ? failedOperation(reply as MultiReply) : undefined;
        await (failed === undefined ? this.respond(reply) : this.respondWithError(failed.serverCode, failed.index));
      } catch (error) {
        if (!(error instanceof RequestError)) throw error;
        await this.respondWithError(error.errorCode);
      }
    }
  }

  /** Like `disconnect()`, but applies the pending requests first, so that only their responses are lost. */
  async loseResponses(): Promise<void> {
    for (const { operation } of this.open) {
      try {
        this.#tree.apply(operation, this.id, this.#onChange);
      } catch (error) {
        if (!(error instanceof RequestError)) throw error;
      }
    }
    await this.disconnect();
  }

  /** Ends the session on the server, which deletes its ephemeral znodes. */
  async endAtServer(): Promise<void> {
    this.#tree.forget(this.#onChange);
    this.#tree.endSession(this.id);
    await flushMicrotasks();
  }

  /** Returns and clears the log. */
  takeLog(): string[] {
    return this.log.splice(0);
  }

  #take(): PendingRequest {
    const request = this.open.shift();
    if (request === undefined) throw new Error("no request is pending");
    return request;
  }

  /** Emits in a microtask, after earlier rejections, as the wire driver does. */
  #emit<Name extends keyof DriverEvents>(name: Name, ...details: Parameters<DriverEvents[Name]>): void {
    queueMicrotask(() => {
      if (this.#muted) return;
      (this.#events[name] as (...details: Parameters<DriverEvents[Name]>) => void)(...details);
    });
  }
}

function lossOf(operation: Operation, outcome: Outcome): ConnectionLossError {
  const path = "path" in operation ? operation.path : undefined;
  return new ConnectionLossError(`${operation.op}: lost`, { op: operation.op, path, outcome });
}
