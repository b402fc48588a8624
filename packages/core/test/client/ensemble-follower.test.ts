import type { Operation } from "@quorate/protocol";
import { afterEach, beforeEach, expect, it } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { testLogger } from "../../../../test/support/logger.ts";
import { onAbort } from "../../src/async/abort.ts";
import { Notifier } from "../../src/async/notifier.ts";
import { EnsembleFollower, type EnsembleFollowerHost } from "../../src/client/ensemble-follower.ts";
import { Servers } from "../../src/client/servers.ts";
import { silentLogger } from "../../src/diagnostics/logger.ts";
import { formatServer, type ServerAddress } from "../../src/driver/driver.ts";
import type { RequestExecutor } from "../../src/operations/request-executor.ts";

/** A server's responses: its configuration and the pzxid of its root. */
interface Responses {
  readonly config: string;
  readonly pzxid: bigint;
}

const member = (id: number): string => `server.${id}=zk${id}:2888:3888:participant;0.0.0.0:2181`;
const ours = (...ids: readonly number[]): Responses => ({ config: ids.map(member).join("\n"), pzxid: 7n });

let controller: AbortController;
/** The responses of each reachable server. The clients are connected to the first. */
let reachable: Map<string, Responses>;
/** The servers that accept a session and then never respond. */
const silent = new Set<string>();
const notifiers = new Set<Notifier>();

beforeEach(() => {
  controller = new AbortController();
  reachable = new Map();
  notifiers.clear();
  silent.clear();
});

afterEach(() => controller.abort());

function executorAt(server: string): RequestExecutor {
  const call = async ({ op }: Operation): Promise<unknown> => {
    if (silent.has(server)) return new Promise(() => {});
    const responses = reachable.get(server);
    if (responses === undefined) throw new Error("no server");
    if (op === "getData") return { data: Buffer.from(responses.config), stat: {} };
    return op === "exists" ? { stat: { pzxid: responses.pzxid, cversion: 1 } } : {};
  };
  return { call } as unknown as RequestExecutor;
}

/**
 * Starts a follower for a client whose configured server has a name that is not in the configuration.
 *
 * @param rejections how many times a new member rejects the client
 */
function follow(float: () => number = () => 0, rejections = 0, overrides: object = {}) {
  const servers = new Servers({ servers: [{ host: "given", port: 2181 }], chroot: "" });
  const moves: string[][] = [];
  const core = {
    info: undefined as { server: ServerAddress } | undefined,
    setServers: (list: readonly ServerAddress[]) => {
      moves.push(list.map(formatServer));
      if (list.length === 1 && --rejections < 0) core.info = { server: list[0] ?? expect.fail("no server") };
    },
    runWhenIdle: async (action: () => void, _signal: AbortSignal) => action(),
    whenConnected: async () => {},
  };
  const notifier = new Notifier();
  notifiers.add(notifier);
  async function* watch(_: string, { signal }: { signal?: AbortSignal | undefined } = {}) {
    onAbort(signal, () => notifier.notify());
    for (;;) {
      await notifier.wait();
      if (signal?.aborted === true) return;
      yield;
    }
  }
  const following = {
    options: {
      random: { float, uuid: () => "" },
      logger: silentLogger,
      sessionTimeoutMs: 0,
      connectTimeoutMs: 3_600_000,
      ...overrides,
    },
    executor: executorAt("given"),
    watches: { watch },
    servers,
    core: () => core,
    createProbe: (server: ServerAddress) => ({
      server,
      whenConnected: async () => reachable.has(server.host) || Promise.reject(new Error("no server")),
      close: async () => {},
    }),
    executorOf: ({ server }: { server: ServerAddress }) => executorAt(server.host),
  };
  void new EnsembleFollower(following as unknown as EnsembleFollowerHost).run(controller.signal);
  return { core, servers, moves, learned: () => servers.learned.map(formatServer) };
}

function change(responses: Responses): void {
  for (const server of reachable.keys()) reachable.set(server, responses);
  for (const notifier of notifiers) notifier.notify();
}

it("followEnsemble adds reachable members of the same ensemble, and keeps the configured servers", async () => {
  reachable.set("given", ours(1, 2, 3));
  reachable.set("zk1", ours(1, 2, 3));
  // A server with the same name in another ensemble.
  reachable.set("zk2", { ...ours(1, 2, 3), pzxid: 8n });
  const { learned, servers } = follow();
  await eventually(() => expect(learned()).toEqual(["zk1:2181"]));
  reachable.delete("zk2");
  change(ours(2, 3));
  await eventually(() => expect(learned()).toEqual([]));
  expect(servers.all.map(formatServer)).toEqual(["given:2181"]);
});

it("followEnsemble retries the move to a new member that rejects the client", async () => {
  for (const server of ["given", "zk1", "zk2"]) reachable.set(server, ours(1));
  const { moves, learned } = follow(() => 0, 2);
  await eventually(() => expect(learned()).toEqual(["zk1:2181"]));
  change(ours(1, 2));
  const attempts = () => moves.filter((list) => list.join() === "zk2:2181").length;
  await eventually(() => expect(attempts()).toBe(3));
  // The client has moved, and handles the next change.
  change(ours(2));
  await eventually(() => expect(learned()).toEqual(["zk2:2181"]));
  expect(attempts()).toBe(3);
});

it("followEnsemble moves a quarter of the clients to a fourth server, and none when a server is replaced", async () => {
  for (const server of ["given", "zk1", "zk2", "zk3", "zk4"]) reachable.set(server, ours(1, 2, 3));
  let state = 1;
  const float = (): number => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state / 2 ** 32;
  };
  const clients = Array.from({ length: 400 }, () => follow(float));
  const moved = (to: string): number => clients.filter(({ moves }) => moves.some((list) => list.join() === to)).length;
  const areAll = (count: number) => () => clients.every(({ learned }) => learned().length === count);
  await eventually(areAll(3));
  change(ours(1, 2, 3, 4));
  await eventually(areAll(4));
  expect(moved("zk4:2181") / 400).toBeCloseTo(0.25, 1);
  // One server replaces another. The clients of the removed one reconnect by themselves.
  reachable.set("zk5", ours());
  change(ours(1, 2, 3, 5));
  await eventually(() => clients.every(({ learned }) => learned().includes("zk5:2181")));
  expect(moved("zk5:2181")).toBe(0);
});

it("followEnsemble adds, moves to and removes members while another member does not respond", async () => {
  for (const server of ["given", "zk1", "zk2", "zk3"]) reachable.set(server, ours(1, 2));
  silent.add("zk1");
  const { learned, moves } = follow();
  await eventually(() => expect(learned()).toEqual(["zk2:2181"]));
  change(ours(1, 2, 3));
  await eventually(() => expect(moves).toContainEqual(["zk3:2181"]));
  change(ours(1, 3));
  await eventually(() => expect(learned()).toEqual(["zk3:2181"]));
});

it("followEnsemble ends a probe after connectTimeoutMs if the member accepts the session and does not respond", async () => {
  for (const server of ["given", "zk1"]) reachable.set(server, ours(1));
  silent.add("zk1");
  const messages: string[] = [];
  const logger = testLogger({ debug: (message: string) => messages.push(message) });
  follow(() => 0, 0, { connectTimeoutMs: 1, logger });
  await eventually(() => expect(messages).toContain("ensemble member zk1:2181 is not reachable from this client"));
});

it("followEnsemble moves no client when two servers are replaced together", async () => {
  for (const server of ["given", "zk1", "zk2", "zk3", "zk4", "zk5"]) reachable.set(server, ours(1, 2, 3));
  const { learned, moves } = follow();
  await eventually(() => expect(learned()).toHaveLength(3));
  change(ours(1, 4, 5));
  await eventually(() => expect(learned()).toEqual(["zk1:2181", "zk4:2181", "zk5:2181"]));
  expect(moves.filter((list) => !list.includes("given:2181"))).toEqual([]);
});

it.each([
  ["client port without tls", undefined, "zk1:2181"],
  ["secure port with tls", {}, "zk1:2281"],
])("followEnsemble uses a member's %s", async (_, tls, address) => {
  for (const server of ["given", "zk1"]) reachable.set(server, { config: `${member(1)};0.0.0.0:2281`, pzxid: 7n });
  const { learned } = follow(() => 0, 0, { tls });
  await eventually(() => expect(learned()).toEqual([address]));
});

it.each([
  ["moves once, to the newest member", [2, 3], [["zk3:2181"]]],
  ["does not move to a member that has left", [1], []],
])("followEnsemble discovers members while the client is busy, and then %s", async (_, last, expected) => {
  for (const server of ["given", "zk1", "zk2", "zk3"]) reachable.set(server, ours(1));
  const { core, learned, moves } = follow();
  const waiting = new Set<() => void>();
  core.runWhenIdle = (action, signal) =>
    new Promise(() => {
      waiting.add(action);
      onAbort(signal, () => waiting.delete(action));
    });
  for (const ids of [[1], [1, 2], [1, 2, 3], last]) {
    change(ours(...ids));
    await eventually(() => expect(learned()).toEqual(ids.map((id) => `zk${id}:2181`)));
  }
  for (const action of waiting) action();
  expect(moves.filter((list) => !list.includes("given:2181"))).toEqual(expected);
});
