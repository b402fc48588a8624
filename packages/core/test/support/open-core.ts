import { CreateMode, type MultiOperation, type Operation } from "@quorate/protocol";
import { afterEach, beforeEach, expect, vi } from "vitest";
import { FakeDriver, type FakeSession } from "../../../../test/support/fake/fake-driver.ts";
import { steadyRandom } from "../../../../test/support/fake/open-client.ts";
import type { ZnodeTree } from "../../../../test/support/fake/znode-tree.ts";
import { testLogger } from "../../../../test/support/logger.ts";
import { type Logger } from "../../src/diagnostics/logger.ts";
import type { Connected, DriverOptions } from "../../src/driver/driver.ts";
import { ClosedError } from "../../src/errors/client-errors.ts";
import { SessionCore, type SessionHooks } from "../../src/session/session-core.ts";
import { WatchHub } from "../../src/watch/watch-hub.ts";

export interface CoreOptions {
  readonly sessionTimeoutMs?: number;
  readonly marginMs?: number;
  readonly driver?: FakeDriver;
}

export interface OpenedCore {
  readonly core: SessionCore;
  readonly session: FakeSession;
  readonly tree: ZnodeTree;
  readonly hooks: SessionHooks;
  readonly events: string[];
  /** Each call of the `ended` hook, and whether the signal had already aborted. */
  readonly endings: { readonly reason: Error; readonly fatal: boolean; readonly aborted: boolean }[];
  /** The warnings and errors, as `level message`, followed by the error's code if there is one. */
  readonly logs: string[];
}

/** Installs fake timers for each test in the file, and checks that no timer is left. */
export function fakeTimersForEach(): void {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(async () => {
    for (const core of connected.splice(0)) await core.end(new ClosedError("done"), 2_000);
    const count = vi.getTimerCount();
    // Otherwise a later file's call would put back the fake timer function that a spy has replaced.
    vi.restoreAllMocks();
    vi.useRealTimers();
    expect(count).toBe(0);
  });
}

const connected: SessionCore[] = [];

/** Opens a session on a fake driver, without connecting it. Its ephemeral paths may take 960 bytes. */
export function openCore({
  sessionTimeoutMs = 8_000,
  marginMs,
  driver = new FakeDriver(),
}: CoreOptions = {}): OpenedCore {
  const [events, logs]: [string[], string[]] = [[], []];
  const endings: OpenedCore["endings"] = [];
  const hooks: SessionHooks = {
    connected: () => events.push("connected"),
    suspended: () => events.push("suspended"),
    attemptFailed: () => events.push("attemptFailed"),
    ended: (reason, fatal) => endings.push({ reason, fatal, aborted: core.signal.aborted }),
  };
  const record =
    (level: string): Logger["warn"] =>
    (message, details) => {
      const code = (details as { readonly error?: { readonly code?: string } } | undefined)?.error?.code;
      logs.push(code === undefined ? `${level} ${message}` : `${level} ${message} (${code})`);
    };
  const options: DriverOptions = {
    servers: [{ host: "zk", port: 2181 }],
    sessionTimeoutMs,
    attemptTimeoutMs: 1_000,
    connectTimeoutMs: 15_000,
    readOnly: false,
    maxRequestBytes: 1_024,
    credentials: [],
    sasl: undefined,
    tls: undefined,
    random: steadyRandom(),
    logger: testLogger({ warn: record("warn"), error: record("error") }),
  };
  const watches = new WatchHub();
  watches.dispatch = ({ path }) => void events.push(`watch ${path}`);
  watches.rearmDelayed = () => void events.push("watchesDelayed");
  const core = new SessionCore(driver, options, marginMs, watches, hooks);
  return { core, session: driver.session, tree: driver.tree, hooks, events, endings, logs };
}

export interface ConnectedCore extends OpenedCore {
  /** Sends a request and serves all pending requests. Resolves with the response or the error. */
  call(operation: Operation): Promise<unknown>;
  /** Sends a request and leaves it pending. Resolves with the response or the error. */
  send(operation: Operation): Promise<unknown>;
  /** Connects again to the same kind of server. */
  reconnect(): Promise<void>;
}

/** Connects a session that outlasts the test's timers and ends after the test. Needs `fakeTimersForEach()`. */
export async function connectCore(info: Partial<Connected> = {}, options: CoreOptions = {}): Promise<ConnectedCore> {
  const opened = openCore({ sessionTimeoutMs: 600_000, ...options });
  const { core, session } = opened;
  connected.push(core);
  await session.connect(info);
  const send = (operation: Operation): Promise<unknown> => core.request(operation).catch((error: unknown) => error);
  const call = async (operation: Operation): Promise<unknown> => {
    const result = send(operation);
    await session.serve();
    return await result;
  };
  return { ...opened, send, call, reconnect: () => session.connect(info) };
}

const acl = [{ perms: 31, id: { scheme: "world", id: "anyone" } }];

export function create(path: string, flags: number = CreateMode.ephemeral): Operation<"create2"> {
  return { op: "create2", path, data: new Uint8Array(), acl, flags };
}

export function createSequential(prefix: string): Operation<"create2"> {
  return create(prefix, CreateMode.ephemeralSequential);
}

export function remove(path: string): Operation<"delete"> {
  return { op: "delete", path, version: -1 };
}

export function multi(...operations: MultiOperation[]): Operation<"multi"> {
  return { op: "multi", operations };
}

/** The servers with and without `getEphemerals`. */
export const serverKinds: readonly [name: string, info: Partial<Connected>][] = [
  ["3.7", {}],
  ["3.5", { serverVersion: "3.5" }],
];
