import { InvalidArgumentError, UnsupportedError } from "@quorate/core";
import { callOptionNames, checkOptions } from "@quorate/core/internal";
import { checkPartition } from "../check-partition.ts";
import { EnsembleError } from "../errors.ts";
import { FaultProxy } from "../proxy/fault-proxy.ts";
import { awaitMember, type Backend, type BackendMember, losingSide } from "./backend.ts";
import type { EnsembleMember, MemberStatus } from "./ensemble-member.ts";
import { queryServer } from "./ensemble-member.ts";
import { type EnsembleOptions, type EnsembleProvider, type MemberRole, planEnsemble } from "./options.ts";
import { startBackend } from "./provider.ts";
import { leaderAmong, statusOf, waitUntilReady } from "./readiness.ts";
import { throwIfAborted } from "./wait.ts";

const wordTimeoutMs = 5000;
const readyTimeoutMs = 60_000;

/** A member's state, as set by calls on the ensemble. */
type MemberState = "running" | "paused" | "stopped";

export interface ReadyOptions {
  /** In milliseconds; default 60000. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface StartMemberOptions {
  /**
   * An unpacked Apache ZooKeeper that the member runs from now on, to test an upgrade. Requires the process provider.
   */
  readonly zookeeperHome?: string | undefined;
}

/**
 * An ensemble of real ZooKeeper servers for tests. Clients reach each member through a {@link FaultProxy}, whose
 * address stays the same across restarts.
 *
 * `kill()`, `stop()`, `pause()` and similar methods act on one member and return when the action is done. Use `ready()`
 * to wait until the ensemble has recovered. They throw InvalidArgumentError for an unknown id, and EnsembleError if
 * Docker or the operating system reports an error.
 *
 * If the process or thread that started the ensemble ends without `close()`, a watchdog process removes the servers.
 *
 * Await each `start()`, `stop()`, `kill()` or `restart()` of a member before the next call for that member. If calls
 * overlap, one of them may have no effect.
 *
 * @example
 * ```ts
 * await using ensemble = await ZooKeeperEnsemble.start({ nodes: 3 });
 * await using client = await connect(ensemble.connectString);
 * await ensemble.kill(1);
 * await ensemble.ready();
 * ```
 */
export class ZooKeeperEnsemble implements AsyncDisposable {
  readonly #backend: Backend;
  readonly #states: Map<number, MemberState>;
  /** The side of the partition that cannot have a leader. */
  #lost: ReadonlySet<number> = new Set();
  #closing: Promise<void> | undefined;
  readonly members: readonly EnsembleMember[];

  private constructor(backend: Backend, members: readonly EnsembleMember[]) {
    this.#backend = backend;
    this.members = members;
    this.#states = new Map(members.map(({ id }) => [id, "running"]));
  }

  /**
   * Starts an ensemble and waits until it has exactly one leader, all members are serving, and a write has succeeded
   * through each. Cleans up if that fails.
   *
   * @throws InvalidArgumentError for invalid options; EnsembleError if no provider is available (the message says what
   *   to install) or a member does not start; TimeoutError after `startTimeoutMs`; AbortedError if `signal` aborts
   */
  static async start(options: EnsembleOptions = {}): Promise<ZooKeeperEnsemble> {
    const plan = planEnsemble(options);
    throwIfAborted(plan.signal);
    const backend = await startBackend(plan);
    const members: EnsembleMember[] = [];
    try {
      for (const { id, role } of plan.members)
        members.push(await openMember(memberOf(backend, id), id, role, plan.hasTls));
      const ids = plan.members.map(({ id }) => id);
      await waitUntilReady(backend, ids, { timeoutMs: plan.startTimeoutMs, signal: plan.signal });
      return new ZooKeeperEnsemble(backend, members);
    } catch (error) {
      await removeAll(backend, members);
      throw error;
    }
  }

  /** The provider that runs the members. */
  get provider(): EnsembleProvider {
    return this.#backend.provider;
  }

  /** All members' proxies, observers included, comma separated. */
  get connectString(): string {
    return this.members.map(({ connectString }) => connectString).join(",");
  }

  /**
   * The addresses of the running members, bypassing the proxies. Use them for benchmarks, because a proxy adds latency.
   * With Docker, a member's address changes on every start.
   */
  async directConnectString(): Promise<string> {
    const running = this.members.filter(({ id }) => this.#states.get(id) === "running");
    const addresses = await Promise.all(running.map(({ id }) => this.#backendMember(id).address("client")));
    return addresses.map(({ host, port }) => `${host}:${port}`).join(",");
  }

  /** The TLS ports' proxies, comma separated; empty without `tls`. */
  get secureConnectString(): string {
    return this.members.flatMap(({ secureConnectString }) => secureConnectString ?? []).join(",");
  }

  /** @throws InvalidArgumentError for an unknown id */
  member(id: number): EnsembleMember {
    const member = this.members.find((candidate) => candidate.id === id);
    if (member === undefined) throw new InvalidArgumentError(`member ${id} does not exist in this ensemble`);
    return member;
  }

  /** The current status of every member, ordered by id. Bypasses the proxies. */
  status(): Promise<readonly MemberStatus[]> {
    return Promise.all(this.members.map(({ id }) => this.#statusOf(id)));
  }

  /** The leader or the standalone server; undefined while there is no leader. */
  async leader(): Promise<EnsembleMember | undefined> {
    const leader = leaderAmong(await this.status());
    return leader && this.member(leader.id);
  }

  /**
   * Waits until there is exactly one leader, all members are serving, and a write has succeeded through each. Ignores
   * stopped and paused members and, during a partition, the side with fewer voting members.
   *
   * @throws TimeoutError with the last state of each member; EnsembleError if a member has exited unexpectedly;
   *   AbortedError
   */
  async ready(options: ReadyOptions = {}): Promise<void> {
    checkOptions(options, callOptionNames, { op: "ready" });
    const running = this.members.map(({ id }) => id).filter((id) => this.#states.get(id) === "running");
    const ids = running.filter((id) => !this.#lost.has(id));
    await waitUntilReady(this.#backend, ids, {
      timeoutMs: options.timeoutMs ?? readyTimeoutMs,
      signal: options.signal,
    });
  }

  /** Kills the member (SIGKILL) and keeps its data. Does nothing if it is stopped. */
  async kill(id: number): Promise<void> {
    await this.#bringDown(id, (member) => member.kill());
  }

  /** Shuts the member down (SIGTERM) and keeps its data. Does nothing if it is stopped. */
  async stop(id: number): Promise<void> {
    await this.#bringDown(id, (member) => member.stop());
  }

  /**
   * Starts a stopped or killed member with its existing data. Does nothing if it is running.
   *
   * @throws UnsupportedError if `zookeeperHome` is given with the docker provider
   */
  async start(id: number, { zookeeperHome }: StartMemberOptions = {}): Promise<void> {
    const member = this.#backendMember(id);
    if (zookeeperHome !== undefined && this.provider !== "process") {
      throw new UnsupportedError(
        'option "zookeeperHome" requires the process provider: a container runs the ZooKeeper version of its image',
      );
    }
    if (this.#states.get(id) !== "stopped") return;
    await awaitMember(id, "start", member.start(zookeeperHome));
    this.#states.set(id, "running");
  }

  /** Stops the member if it runs, and starts it. */
  async restart(id: number): Promise<void> {
    await this.stop(id);
    await this.start(id);
  }

  /**
   * Freezes the member's process. Its connections stay open but silent. Does nothing if it is paused.
   *
   * @throws EnsembleError if the member is stopped
   */
  async pause(id: number): Promise<void> {
    const member = this.#backendMember(id);
    const state = this.#states.get(id);
    if (state === "paused") return;
    if (state === "stopped") throw new EnsembleError(`member ${id} is stopped and cannot be paused`, { memberId: id });
    await awaitMember(id, "pause", member.pause());
    this.#states.set(id, "paused");
  }

  /** Resumes a paused member. Does nothing otherwise. */
  async resume(id: number): Promise<void> {
    const member = this.#backendMember(id);
    if (this.#states.get(id) !== "paused") return;
    await awaitMember(id, "resume", member.resume());
    this.#states.set(id, "running");
  }

  /**
   * Partitions these members from all others, replacing any previous partition. Members on the same side reach each
   * other, and clients reach all members. The docker provider moves the minority side to another network, so those
   * members also lose their connections to each other and have to reconnect.
   *
   * @throws InvalidArgumentError unless `ids` are some but not all members
   * @throws UnsupportedError if the provider cannot partition an ensemble with this configuration
   */
  async partition(ids: readonly number[]): Promise<void> {
    for (const id of ids) this.member(id);
    checkPartition(ids, this.members.length);
    await this.#backend.partition(new Set(ids));
    this.#lost = losingSide(this.members, new Set(ids));
  }

  /** Ends the partition. Proxies and paused or stopped members stay as they are. */
  async heal(): Promise<void> {
    await this.#backend.partition(new Set());
    this.#lost = new Set();
  }

  /**
   * Sends a four-letter word to the member, bypassing its proxy.
   *
   * @throws EnsembleError if there is no response within 5 s
   */
  async fourLetter(id: number, word: string): Promise<string> {
    return queryServer(await this.#backendMember(id).address("client"), word, wordTimeoutMs);
  }

  /** The last lines of the member's output, for messages of failed tests. */
  logs(id: number): Promise<string> {
    return this.#backendMember(id).logs();
  }

  /** Stops all members, whatever their state, and removes their data, networks and proxies. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= removeAll(this.#backend, this.members);
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #bringDown(id: number, how: (member: BackendMember) => Promise<void>): Promise<void> {
    const member = this.#backendMember(id);
    if (this.#states.get(id) === "stopped") return;
    // Neither Docker nor a process can shut a frozen member down.
    await this.resume(id);
    await awaitMember(id, "stop", how(member));
    this.#states.set(id, "stopped");
  }

  #backendMember(id: number): BackendMember {
    this.member(id);
    if (this.#closing !== undefined) throw new EnsembleError("the ensemble is closed");
    return memberOf(this.#backend, id);
  }

  async #statusOf(id: number): Promise<MemberStatus> {
    if (this.#states.get(id) === "stopped" || this.#closing !== undefined)
      return { id, mode: "stopped", zxid: undefined };
    return statusOf(this.#backend, id);
  }
}

function memberOf(backend: Backend, id: number): BackendMember {
  const member = backend.members.get(id);
  if (member === undefined) throw new EnsembleError(`member ${id} does not exist`, { memberId: id });
  return member;
}

async function openMember(
  member: BackendMember,
  id: number,
  role: MemberRole,
  hasTls: boolean,
): Promise<EnsembleMember> {
  const proxy = await FaultProxy.listen({ target: () => member.address("client") });
  const secureProxy = hasTls ? await FaultProxy.listen({ target: () => member.address("secure") }) : undefined;
  const secureConnectString = secureProxy?.connectString;
  return { id, role, proxy, connectString: proxy.connectString, secureProxy, secureConnectString };
}

async function removeAll(backend: Backend, members: readonly EnsembleMember[]): Promise<void> {
  const proxies = members.flatMap(({ proxy, secureProxy }) => [proxy, ...(secureProxy ? [secureProxy] : [])]);
  await Promise.all(proxies.map((proxy) => proxy.close()));
  await backend.dispose();
}
