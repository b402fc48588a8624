import { Agent, type Dispatcher } from "undici";
import { failoverAgent } from "./failover-connector.ts";

/** One request's use of a dispatcher. Call `release()` once, when the request has ended. */
export interface PoolUse {
  readonly dispatcher: Dispatcher;
  release(): void;
}

interface OriginPool {
  readonly agent: Agent;
  requests: number;
  connections: number;
  hasDeparted: boolean;
  /** The requests in flight that cannot try another instance. */
  lastAttempts: number;
}

/**
 * The connection pools of a dispatcher. A pool closes when it has no request in flight, and either its instance has
 * departed or it has no connection left.
 *
 * An `Agent` cannot close the pool of one origin, and that of undici 6 keeps every pool forever. So each origin has its
 * own `Agent`. A `Pool` would not do: it cannot follow undici 6's `maxRedirections` to another origin.
 */
export class OriginPools {
  readonly #pools = new Map<string, OriginPool>();
  /** Set after the end. It rejects requests with undici's own errors. */
  #ended: Agent | undefined;

  acquire(origin: string, canFailOver = false): PoolUse {
    if (this.#ended !== undefined) return { dispatcher: this.#ended, release() {} };
    const pool = this.#pools.get(origin) ?? this.#open(origin);
    pool.requests++;
    if (!canFailOver) pool.lastAttempts++;
    // Another instance has the same address.
    pool.hasDeparted = false;
    return {
      dispatcher: pool.agent,
      release: () => {
        pool.requests--;
        if (!canFailOver) pool.lastAttempts--;
        this.#closeIfUnused(origin, pool);
      },
    };
  }

  /** Closes the origin's pool after its requests in flight have ended. */
  onDeparture(origin: string): void {
    const pool = this.#pools.get(origin);
    if (pool === undefined) return;
    pool.hasDeparted = true;
    this.#closeIfUnused(origin, pool);
  }

  /** @param endAgent closes or destroys one agent */
  async end(endAgent: (agent: Agent) => Promise<void>): Promise<void> {
    this.#ended = new Agent();
    const agents = [this.#ended, ...Array.from(this.#pools.values(), ({ agent }) => agent)];
    this.#pools.clear();
    await Promise.all(agents.map(endAgent));
  }

  #open(origin: string): OriginPool {
    // Any other origin is the target of a redirect.
    const agent = failoverAgent((target) => target === origin && pool.lastAttempts === 0);
    const pool: OriginPool = { agent, requests: 0, connections: 0, hasDeparted: false, lastAttempts: 0 };
    pool.agent.on("connect", () => void pool.connections++);
    pool.agent.on("disconnect", () => {
      pool.connections--;
      this.#closeIfUnused(origin, pool);
    });
    this.#pools.set(origin, pool);
    return pool;
  }

  #closeIfUnused(origin: string, pool: OriginPool): void {
    if (pool.requests > 0 || (pool.connections > 0 && !pool.hasDeparted) || this.#pools.get(origin) !== pool) return;
    this.#pools.delete(origin);
    // undici is still inside the callback that reported the end of the request or the connection.
    queueMicrotask(() => void pool.agent.close().catch(() => {}));
  }
}
