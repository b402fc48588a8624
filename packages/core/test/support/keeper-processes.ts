import {
  type Acl,
  type Operation,
  type OperationName,
  Permission,
  type QuorateError,
  type Stat,
} from "@quorate/protocol";
import { afterEach, beforeEach, expect, vi } from "vitest";
import { FakeDriver, type FakeSession } from "../../../../test/support/fake/fake-driver.ts";
import { steadyRandom } from "../../../../test/support/fake/open-client.ts";
import { flushMicrotasks, trackSettled } from "../../../../test/support/fake/turns.ts";
import { ZnodeTree } from "../../../../test/support/fake/znode-tree.ts";
import { testLogger } from "../../../../test/support/logger.ts";
import type { Data } from "../../src/arguments/arguments.ts";
import type { Client } from "../../src/client/client.ts";
import { connect } from "../../src/client/connect.ts";
import type { Capability } from "../../src/driver/capability.ts";
import { type DataAdapter } from "../../src/recipe/keep-alive/data-adapter.ts";
import type { KeepOptions } from "../../src/recipe/keep-alive/options.ts";
import { EphemeralNode } from "../../src/recipe/keep-alive.ts";
import { systemRandom } from "../../src/runtime/random.ts";

export const sessionTimeoutMs = 30_000;
export const healthIntervalMs = 100;

/** The znodes that the processes of the current test share. */
export let tree: ZnodeTree;
let processes: KeeperProcess[];

/** Gives each test in the file an empty tree, fake timers and backoffs without jitter. Checks that no timer is left. */
export function processesForEach(): void {
  beforeEach(() => {
    vi.useFakeTimers();
    vi.spyOn(systemRandom, "float").mockReturnValue(0);
    useServerVersion();
    processes = [];
  });

  afterEach(async () => {
    for (const { client } of processes) await client.close();
    await flushMicrotasks();
    const timers = vi.getTimerCount();
    vi.useRealTimers();
    vi.restoreAllMocks();
    expect(timers).toBe(0);
  });
}

/** Call it before the first `start()`. */
export function useServerVersion(version?: string): void {
  tree = new ZnodeTree(version);
}

/** Connects a client whose driver lacks these capabilities. It has `retry: false`, so every error reaches the recipe. */
export async function start(...missing: Capability[]): Promise<KeeperProcess> {
  const driver = new FakeDriver(tree, BigInt(1_000 * (processes.length + 1)));
  driver.capabilities = new Set([...driver.capabilities].filter((capability) => !missing.includes(capability)));
  const logged: string[] = [];
  const log = (level: string) => (message: string, fields?: { readonly error?: unknown }) => {
    const error = fields?.error as QuorateError | undefined;
    logged.push(`${level}: ${error === undefined ? message : message.replace(`: ${error.message}`, "")}`);
  };
  const logger = testLogger({ warn: log("warn"), error: log("error") });
  const connecting = connect("zk1", { driver, logger, sessionTimeoutMs, retry: false, random: steadyRandom() });
  await flushMicrotasks();
  await driver.session.connect();
  const process = new KeeperProcess(await connecting, driver, logged);
  processes.push(process);
  return process;
}

type AdaptedOptions = KeepOptions & { readonly adapter?: DataAdapter };

/** A client that keeps `/n`, and the server's side of its connection. */
export class KeeperProcess {
  readonly client: Client;
  isHealthy = true;
  readonly healthCheck: KeepOptions["healthCheck"] = { check: () => this.isHealthy, intervalMs: healthIntervalMs };
  /** The error code with which the server rejects each kind of request. */
  rejects: Partial<Record<OperationName, number>> = {};
  isConnected = true;
  readonly #driver: FakeDriver;
  readonly #logged: string[];

  constructor(client: Client, driver: FakeDriver, logged: string[]) {
    this.client = client;
    this.#driver = driver;
    this.#logged = logged;
  }

  get session(): FakeSession {
    return this.#driver.session;
  }

  /** The warnings and errors that name `/n`, as `level: message (code)`. */
  get logged(): string[] {
    return this.#logged.filter((line) => line.includes("/n"));
  }

  /** Calls `keep()` without serving its requests. */
  keeping(
    data: Data = "1",
    { adapter, ...options }: AdaptedOptions = {},
    path = "/n",
  ): ReturnType<typeof trackSettled<EphemeralNode>> {
    return trackSettled(EphemeralNode.keepWith(this.client, path, data, options, { adapter }));
  }

  keep(data?: Data, options?: AdaptedOptions, path?: string): Promise<EphemeralNode> {
    return served(this.keeping(data, options, path).promise);
  }

  /** Returns the writes since the last call, as `op path`. */
  takeWrites(): string[] {
    return this.session.takeLog().filter((entry) => /^(create|setData|delete|multi)/.test(entry));
  }

  /** Responds to the oldest request. */
  serveOne(): Promise<void> {
    const code = this.rejects[this.session.open[0]?.operation.op as OperationName];
    return code === undefined ? this.session.serve(1) : this.session.respondWithError(code);
  }

  /** Serves requests until the oldest one is of this kind, and leaves that one pending. */
  async serveUntil(op: OperationName): Promise<Operation> {
    await flushMicrotasks();
    for (let count = 0; count < maxRequests; count++) {
      const operation = this.session.open[0]?.operation;
      if (operation?.op === op) return operation;
      await this.serveOne();
    }
    throw new Error(`the client sent no ${op} request`);
  }

  async disconnect(pending: "applied" | "dropped" = "dropped"): Promise<void> {
    this.isConnected = false;
    await (pending === "applied" ? this.session.loseResponses() : this.session.disconnect());
  }

  /** Ends the session. With `linger`, the server has not deleted its ephemeral znodes yet. */
  async expire(ephemerals: "deleted" | "linger" = "deleted"): Promise<void> {
    const { session } = this;
    await this.disconnect();
    if (ephemerals === "deleted") await session.endAtServer();
    await session.expire();
  }

  /** Connects without serving any request. */
  async connect(): Promise<void> {
    this.isConnected = true;
    await this.session.connect();
  }

  async reconnect(): Promise<void> {
    await this.connect();
    await run();
  }

  async setHealthy(isHealthy: boolean): Promise<void> {
    this.isHealthy = isHealthy;
    await run(healthIntervalMs);
  }
}

/** More requests in a row than this are an endless loop. */
const maxRequests = 200;

/** Serves all processes in turn until none has a pending request, before and after it advances the time. */
export async function run(durationMs = 0): Promise<void> {
  await flushMicrotasks();
  for (let count = 0; processes.some(({ session }) => session.open.length > 0); count++) {
    if (count === maxRequests) throw new Error("the clients keep sending requests");
    for (const process of processes) if (process.session.open.length > 0) await process.serveOne();
  }
  if (durationMs === 0) return;
  // The responses to pings.
  for (const { session, isConnected } of processes) if (isConnected) session.acknowledgedAt = performance.now();
  const stepMs = Math.min(durationMs, sessionTimeoutMs / 3);
  await vi.advanceTimersByTimeAsync(stepMs);
  await run(durationMs - stepMs);
}

/** Serves all requests. The promise must then be settled, without any time passing. */
export async function served<T>(promise: Promise<T>): Promise<T> {
  const tracked = trackSettled(promise);
  await run();
  expect(tracked.state).not.toBe("pending");
  return promise;
}

export function statOf(path = "/n"): Stat {
  return (tree.apply({ op: "exists", path, watch: false }) as { stat: Stat }).stat;
}

/** An ACL that grants everyone all permissions except these. */
export function aclWithout(...denied: (keyof typeof Permission)[]): Acl[] {
  const perms = denied.reduce<number>((left, name) => left & ~Permission[name], Permission.all);
  return [{ perms, id: { scheme: "world", id: "anyone" } }];
}

/** Replaces the znode's ACL with `aclWithout(...denied)`. */
export function deny(path: string, ...denied: (keyof typeof Permission)[]): void {
  tree.apply({ op: "setAcl", path, acl: aclWithout(...denied), version: -1 });
}

export function reasonOf({ state }: EphemeralNode): string {
  return state.kind === "absent" ? state.reason : state.kind;
}

/** Collects `reasonOf()` each state from now on, and `end` when the iterator has finished. */
export function recordStates(node: EphemeralNode): string[] {
  const states: string[] = [];
  void (async () => {
    for await (const state of node.states()) states.push(state.kind === "absent" ? state.reason : state.kind);
    states.push("end");
  })();
  return states;
}
