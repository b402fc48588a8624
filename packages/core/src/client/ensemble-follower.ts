import { onAbort, pause } from "../async/abort.ts";
import { type CallOptions } from "../async/deadline.ts";
import { Notifier } from "../async/notifier.ts";
import { silentLogger } from "../diagnostics/logger.ts";
import type { ServerAddress } from "../driver/driver.ts";
import { configPath, ensembleConfig } from "../operations/reconfig.ts";
import type { RequestExecutor } from "../operations/request-executor.ts";
import type { SessionCore } from "../session/session-core.ts";
import { timers } from "../time/timers.ts";
import type { WatchHub } from "../watch/watch-hub.ts";
import { formatServer } from "./connect-string.ts";
import { isLoopback, type Member, membersIn } from "./ensemble-members.ts";
import type { ResolvedOptions } from "./options.ts";
import type { Servers } from "./servers.ts";

/** The parts of a client that the follower needs. */
export interface Following<One extends OneServer = OneServer> {
  readonly options: ResolvedOptions;
  readonly caller: RequestExecutor;
  readonly watches: Pick<WatchHub, "watch">;
  readonly servers: Servers;
  /** The current session. */
  core(): Pick<SessionCore, "info" | "setServers" | "inLull" | "whenConnected">;
  /** A client of one server alone. */
  alone(server: ServerAddress, options: ResolvedOptions): One;
  callerOf(client: One): RequestExecutor;
}

export interface OneServer {
  whenConnected(callOptions: CallOptions): Promise<unknown>;
  close(): Promise<void>;
}

/** The time before the follower tries unreachable members again: it doubles from the shorter to the longer. Milliseconds. */
const minRetryMs = 5_000;
const maxRetryMs = 1_800_000;

/** The time after each attempt to move to a server that has joined. Milliseconds. */
const movePausesMs = [50, 100, 200, 400, 800, 1_600];

/**
 * Follows the ensemble's configuration, so that the client learns of servers that join. The servers that the application named always stay. The
 * client uses a member only after it has proved to be reachable and part of this ensemble: from the client's place, its address may lead to another
 * server.
 */
export class EnsembleFollower<One extends OneServer> {
  readonly #client: Following<One>;
  readonly #bell = new Notifier();
  /** Names of the members that already have their share of the clients. */
  #settled: ReadonlySet<string> | undefined;

  constructor(client: Following<One>) {
    this.#client = client;
  }

  /** Resolves when the signal aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { random, logger, sessionTimeoutMs } = this.#client.options;
    const ring = (): void => this.#bell.notify();
    const unfollow = onAbort(signal, ring);
    void this.#listen(signal);
    let retryMs = minRetryMs;
    while (!signal.aborted) {
      // Keeps the clients from looking all at once.
      await pause(random.float() * sessionTimeoutMs, signal);
      const isComplete = await this.#look(signal).catch((error: unknown) => {
        if (!signal.aborted) logger.warn("the ensemble's configuration cannot be followed now", { error });
        return signal.aborted;
      });
      const timer = isComplete ? undefined : timers.setTimeout(ring, retryMs);
      retryMs = isComplete ? minRetryMs : Math.min(2 * retryMs, maxRetryMs);
      await this.#bell.wait();
      timers.clearTimeout(timer);
    }
    unfollow();
  }

  async #listen(signal: AbortSignal): Promise<void> {
    const { watches, options } = this.#client;
    try {
      for await (const _ of watches.watch(configPath, { signal })) this.#bell.notify();
    } catch (error) {
      options.logger.warn("the servers do not tell when the ensemble's configuration changes", { error });
    }
  }

  /** @returns whether every member that has an address for clients can be used */
  async #look(signal: AbortSignal): Promise<boolean> {
    const { caller, servers, core } = this.#client;
    const mark = await markOf(caller);
    const members = membersIn(mark.config, isLoopback(core().info?.localAddress));
    const isUsable = await Promise.all(members.map(({ address }) => this.#isUsable(address, mark, signal)));
    if (signal.aborted) return true;
    const usable = members.filter((_, index) => isUsable[index]);
    const before = servers.all.map(formatServer).join();
    servers.learned = addressesOf(usable);
    if (servers.all.map(formatServer).join() !== before) core().setServers(servers.all);
    await this.#spread(members, usable, signal);
    return members.every((member) => member.address === undefined || usable.includes(member));
  }

  async #isUsable(address: ServerAddress | undefined, mark: Mark, signal: AbortSignal): Promise<boolean> {
    const { servers, options, alone, callerOf } = this.#client;
    if (address === undefined) return false;
    if (servers.has(address)) return true;
    // Sends no credentials: it may be anybody's server.
    const client = alone(address, { ...options, credentials: [], followEnsemble: false, logger: silentLogger });
    try {
      await client.whenConnected({ signal, timeoutMs: options.connectTimeoutMs });
      const theirs = await markOf(callerOf(client));
      return theirs.config === mark.config && theirs.root === mark.root;
    } catch (error) {
      options.logger.debug(`the member ${formatServer(address)} cannot be used from here`, { error });
      return false;
    } finally {
      await client.close();
    }
  }

  /**
   * When three servers become four, a quarter of the clients moves to the fourth, as with the Java client (ZOOKEEPER-1355). The members of the first
   * configuration have their clients already.
   */
  async #spread(members: readonly Member[], usable: readonly Member[], signal: AbortSignal): Promise<void> {
    const { options } = this.#client;
    const before = this.#settled;
    const isSettled = (member: Member): boolean =>
      before === undefined || before.has(member.name) || member.address === undefined || usable.includes(member);
    const now = members.filter(isSettled).map(({ name }) => name);
    this.#settled = new Set(now);
    if (before === undefined || now.length <= before.size) return;
    const joined = addressesOf(usable.filter(({ name }) => !before.has(name)));
    if (joined.length === 0 || options.random.float() >= 1 - before.size / now.length) return;
    options.logger.info("goes to a server that has joined the ensemble", { servers: joined.map(formatServer) });
    await this.#moveTo(joined, signal);
  }

  /** A server that lags behind this client refuses it, as one that has just joined easily does. The client then goes on elsewhere, and tries again. */
  async #moveTo(joined: readonly ServerAddress[], signal: AbortSignal): Promise<void> {
    const { servers, core } = this.#client;
    const session = core();
    const names = joined.map(formatServer);
    for (const pauseMs of movePausesMs) {
      await session.inLull(() => {
        session.setServers(joined);
        // The attempt that has begun goes on. If it fails, any server will do.
        session.setServers(servers.all);
      }, signal);
      await pause(pauseMs, signal);
      await session.whenConnected({ signal });
      if (session.info !== undefined && names.includes(formatServer(session.info.server))) return;
    }
  }
}

function addressesOf(members: readonly Member[]): ServerAddress[] {
  return members.flatMap(({ address }) => address ?? []);
}

/** Values that all servers of one ensemble share, and two ensembles hardly ever. */
interface Mark {
  readonly config: string;
  readonly root: string;
}

async function markOf(caller: RequestExecutor): Promise<Mark> {
  // A member that has just joined may lag behind.
  await caller.call({ op: "sync", path: "/" }, "read");
  const { text } = await ensembleConfig(caller);
  const { stat } = await caller.call({ op: "exists", path: "/", watch: false }, "read");
  return { config: text, root: `${stat.pzxid} ${stat.cversion}` };
}
