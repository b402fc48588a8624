import type { Acl } from "@quorate/protocol";
import { callOptionNames } from "../arguments/arguments.ts";
import { type CallOptions, type ErrorContext, withDeadline } from "../async/deadline.ts";
import { type CallerOptions, type Chroot, RequestExecutor } from "../operations/request-executor.ts";
import { WriteBatcher } from "../operations/write-batcher.ts";
import { ZnodeOperations } from "../operations/znode-operations.ts";
import { sharedState } from "../runtime/realm.ts";
import type { SessionCore } from "./session-core.ts";

/** One ZooKeeper session. Its operations are pinned to it: they reject once it has ended, and the next session never replays them. */
export class Session extends ZnodeOperations {
  readonly id: bigint;
  /** Negotiated session timeout, milliseconds. */
  readonly negotiatedTimeoutMs: number;
  protected readonly caller: RequestExecutor;
  protected readonly defaultAcl: readonly Acl[];
  readonly #core: SessionCore;

  constructor(
    core: SessionCore,
    info: { readonly sessionId: bigint; readonly negotiatedTimeoutMs: number },
    options: Omit<CallerOptions, "outlivesSession"> & { readonly acl: readonly Acl[] },
  ) {
    super();
    this.id = info.sessionId;
    this.negotiatedTimeoutMs = info.negotiatedTimeoutMs;
    this.caller = new RequestExecutor(core, { ...options, outlivesSession: false });
    this.defaultAcl = options.acl;
    this.#core = core;
    cores.set(this, core);
    pools.set(this, new PooledOperations(core, options));
  }

  /** Maps between this client's paths and the server's. */
  get chroot(): Chroot {
    return this.caller.chroot;
  }

  /** Aborts when the session ends: with SessionExpiredError if the server said so or the local deadline passed, with ClosedError after `close()`. */
  get signal(): AbortSignal {
    return this.#core.signal;
  }

  /**
   * The moment, by `performance.now()` in milliseconds, up to which the session is certain to live: the time when the last acknowledged request was
   * sent, plus the negotiated timeout, less the margin. It moves on with every answer; once the session has ended, it stays at or before that end.
   * After a pause it moves on in two steps, because the leader hears of the first answer only later.
   */
  get validUntil(): number {
    return this.#core.validUntil;
  }

  /** Whether a server is answering right now. */
  get connected(): boolean {
    return this.#core.connected;
  }

  /** Resolves at once while connected, else when a server serves the session again. Rejects once the session has ended. */
  whenConnected(callOptions: CallOptions = {}): Promise<void> {
    const context: ErrorContext = { op: "whenConnected", options: callOptionNames, outcome: () => "not-applied" };
    return withDeadline(callOptions, context, ({ signal }) => this.#core.whenConnected({ signal }));
  }
}

const cores = sharedState("session-cores", () => new WeakMap<Session, SessionCore>());

/** The inner part of a session, for recipes. */
export function coreOf(session: Session): SessionCore {
  return cores.get(session) as SessionCore;
}

/** The operations that `pooled()` returns. */
class PooledOperations extends ZnodeOperations {
  protected readonly caller: RequestExecutor;
  protected readonly defaultAcl: readonly Acl[];
  readonly #pool: WriteBatcher;

  constructor(core: SessionCore, options: Omit<CallerOptions, "outlivesSession"> & { readonly acl: readonly Acl[] }) {
    super();
    this.#pool = new WriteBatcher(core);
    this.caller = new RequestExecutor(core, { ...options, outlivesSession: false, pool: this.#pool });
    this.defaultAcl = options.acl;
  }

  /** Lets the lists that `ask` asks for leave as one request. While there is a connection, it leaves before this returns. */
  gather<T>(ask: () => T): T {
    return this.#pool.gather(ask);
  }
}

const pools = sharedState("session-pools", () => new WeakMap<Session, PooledOperations>());

/**
 * The operations of a session, for recipes that run by the hundred: creations and deletions that are asked for in one go leave as one transaction.
 */
export function pooled(session: Session): PooledOperations {
  return pools.get(session) as PooledOperations;
}
