import type { Operation } from "@quorate/protocol";
import { afterEach, beforeEach, expect, it } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { onAbort } from "../../src/async/abort.ts";
import { Notifier } from "../../src/async/notifier.ts";
import { formatServer } from "../../src/client/connect-string.ts";
import { EnsembleFollower, type EnsembleFollowerHost } from "../../src/client/ensemble-follower.ts";
import { Servers } from "../../src/client/servers.ts";
import { silentLogger } from "../../src/diagnostics/logger.ts";
import type { ServerAddress } from "../../src/driver/driver.ts";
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
const notifiers = new Set<Notifier>();

beforeEach(() => {
  controller = new AbortController();
  reachable = new Map();
  notifiers.clear();
});

afterEach(() => controller.abort());

function executorAt(server: string): RequestExecutor {
  const call = async ({ op }: Operation): Promise<unknown> => {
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
function follow(float: () => number = () => 0, rejections = 0) {
  const servers = new Servers({ servers: [{ host: "given", port: 2181 }], chroot: "" });
  const moves: string[][] = [];
  const core = {
    info: undefined as { server: ServerAddress } | undefined,
    setServers: (list: readonly ServerAddress[]) => {
      moves.push(list.map(formatServer));
      if (list.length === 1 && --rejections < 0) core.info = { server: list[0] ?? expect.fail("no server") };
    },
    runWhenIdle: async (action: () => void) => action(),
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
    options: { random: { float, uuid: () => "" }, logger: silentLogger, sessionTimeoutMs: 0, connectTimeoutMs: 100 },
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
  return { servers, moves, learned: () => servers.learned.map(formatServer) };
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
