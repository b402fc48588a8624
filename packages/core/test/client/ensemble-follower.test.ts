import type { Operation } from "@quorate/protocol";
import { afterEach, beforeEach, expect, it } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { onAbort } from "../../src/async/abort.ts";
import { Notifier } from "../../src/async/notifier.ts";
import { formatServer } from "../../src/client/connect-string.ts";
import { EnsembleFollower, type Following } from "../../src/client/ensemble-follower.ts";
import { Servers } from "../../src/client/servers.ts";
import { silentLogger } from "../../src/diagnostics/logger.ts";
import type { ServerAddress } from "../../src/driver/driver.ts";
import type { RequestExecutor } from "../../src/operations/request-executor.ts";

/** What a server answers: the configuration, and the stat of the root. */
interface Answers {
  readonly config: string;
  readonly pzxid: bigint;
}

const member = (id: number): string => `server.${id}=zk${id}:2888:3888:participant;0.0.0.0:2181`;
const ours = (...ids: readonly number[]): Answers => ({ config: ids.map(member).join("\n"), pzxid: 7n });

let controller: AbortController;
/** What the servers that can be reached answer; the first is the one that the clients are connected to. */
let reachable: Map<string, Answers>;
const bells = new Set<Notifier>();

beforeEach(() => {
  controller = new AbortController();
  reachable = new Map();
  bells.clear();
});

afterEach(() => controller.abort());

function callerAt(server: string): RequestExecutor {
  const call = async ({ op }: Operation): Promise<unknown> => {
    const answers = reachable.get(server);
    if (answers === undefined) throw new Error("no server");
    if (op === "getData") return { data: Buffer.from(answers.config), stat: {} };
    return op === "exists" ? { stat: { pzxid: answers.pzxid, cversion: 1 } } : {};
  };
  return { call } as unknown as RequestExecutor;
}

/**
 * A client that follows, of servers it was given by another name.
 *
 * @param refusals how many times a server that has joined refuses the client
 */
function follow(float: () => number = () => 0, refusals = 0) {
  const servers = new Servers({ servers: [{ host: "given", port: 2181 }], chroot: "" });
  const moves: string[][] = [];
  const core = {
    info: undefined as { server: ServerAddress } | undefined,
    setServers: (list: readonly ServerAddress[]) => {
      moves.push(list.map(formatServer));
      if (list.length === 1 && --refusals < 0) core.info = { server: list[0] ?? expect.fail("no server") };
    },
    inLull: async (action: () => void) => action(),
    whenConnected: async () => {},
  };
  const bell = new Notifier();
  bells.add(bell);
  async function* watch(_: string, { signal }: { signal?: AbortSignal | undefined } = {}) {
    onAbort(signal, () => bell.notify());
    for (;;) {
      await bell.wait();
      if (signal?.aborted === true) return;
      yield;
    }
  }
  const following = {
    options: { random: { float, uuid: () => "" }, logger: silentLogger, sessionTimeoutMs: 0, connectTimeoutMs: 100 },
    caller: callerAt("given"),
    watches: { watch },
    servers,
    core: () => core,
    alone: (server: ServerAddress) => ({
      server,
      whenConnected: async () => reachable.has(server.host) || Promise.reject(new Error("no server")),
      close: async () => {},
    }),
    callerOf: ({ server }: { server: ServerAddress }) => callerAt(server.host),
  };
  void new EnsembleFollower(following as unknown as Following).run(controller.signal);
  return { servers, moves, learned: () => servers.learned.map(formatServer) };
}

function change(answers: Answers): void {
  for (const server of reachable.keys()) reachable.set(server, answers);
  for (const bell of bells) bell.notify();
}

it("uses members that can be reached and are of the same ensemble, and never gives up those it was given", async () => {
  reachable.set("given", ours(1, 2, 3));
  reachable.set("zk1", ours(1, 2, 3));
  // Named alike, in another place.
  reachable.set("zk2", { ...ours(1, 2, 3), pzxid: 8n });
  const { learned, servers } = follow();
  await eventually(() => expect(learned()).toEqual(["zk1:2181"]));
  reachable.delete("zk2");
  change(ours(2, 3));
  await eventually(() => expect(learned()).toEqual([]));
  expect(servers.all.map(formatServer)).toEqual(["given:2181"]);
});

it("tries again to move to a server that refused it, as one that lags behind does", async () => {
  for (const server of ["given", "zk1", "zk2"]) reachable.set(server, ours(1));
  const { moves, learned } = follow(() => 0, 2);
  await eventually(() => expect(learned()).toEqual(["zk1:2181"]));
  change(ours(1, 2));
  const attempts = () => moves.filter((list) => list.join() === "zk2:2181").length;
  await eventually(() => expect(attempts()).toBe(3));
  // It has arrived, and takes up the next change.
  change(ours(2));
  await eventually(() => expect(learned()).toEqual(["zk2:2181"]));
  expect(attempts()).toBe(3);
});

it("a quarter of the clients goes to the fourth server, and nobody for another reason", async () => {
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
  // One goes and another comes: the clients of the first find their way by themselves.
  reachable.set("zk5", ours());
  change(ours(1, 2, 3, 5));
  await eventually(() => clients.every(({ learned }) => learned().includes("zk5:2181")));
  expect(moved("zk5:2181")).toBe(0);
});
