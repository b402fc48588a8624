import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { compareAndSet } from "@quorate/core/recipe";
import { Mutex } from "@quorate/lock";
import { ErrorCode } from "@quorate/protocol";
import { Barrier, DoubleBarrier, Queue, SharedValue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test, vi } from "vitest";
import { errorFromServer } from "../../packages/core/src/errors/server-errors.ts";
import { coreOf } from "../../packages/core/src/session/session.ts";

interface Case {
  /** The request that is throttled once. */
  readonly first: RegExp;
  /** The read that must not be older. */
  readonly next: RegExp;
  readonly prepare: (client: Client) => Promise<() => Promise<unknown>>;
}

const cases: Record<string, Case> = {
  "Queue.put()": {
    first: /^exists \/a\/capacity$/,
    next: /^exists \/a\/items$/,
    async prepare(client) {
      await new Queue(client, "/a", { maxItems: 2 }).put(1);
      return () => new Queue(client, "/a", { maxItems: 2 }).put(2);
    },
  },
  "the release of a changed queue item": {
    first: /^exists \/a\/items\/./,
    next: /^getData \/a\/claims\/./,
    async prepare(client) {
      const queue = new Queue(client, "/a");
      await queue.put(1);
      const item = await queue.take();
      const [name] = await client.children("/a/items");
      await client.set(`/a/items/${name}`, "2");
      return () => item.release();
    },
  },
  "Barrier.remove()": {
    first: /^multi$/,
    next: /^exists \/a$/,
    prepare: async (client) => () => new Barrier(client, "/a").remove(),
  },
  "SharedValue.get()": {
    first: /^multi$/,
    next: /^getData \/a$/,
    prepare: async (client) => () => new SharedValue(client, "/a", { initial: 0 }).get(),
  },
  "DoubleBarrier.enter()": {
    first: /^getData \/a$/,
    next: /^getData \/a\/ready$/,
    prepare: async (client) => () => new DoubleBarrier(client, "/a", { members: 1 }).enter(),
  },
  "Mutex.revoke()": {
    first: /^getData \/a$/,
    next: /^getData \/a\/.*lock-/,
    async prepare(client) {
      await new Mutex(client, "/a").acquire();
      return () => new Mutex(client, "/a").revoke();
    },
  },
  "compareAndSet()": {
    first: /^sync /,
    next: /^exists \/a$/,
    async prepare(client) {
      await client.create("/a");
      const base = await client.get("/a");
      return () => compareAndSet(client, "/a", base, Buffer.from("1"), {});
    },
  },
  "ConfigWatcher.set() with a history": {
    first: /^getData .*\.history/,
    next: /^getChildren2? .*\.history/,
    async prepare(client) {
      const config = await ConfigWatcher.open(client, "/a", { default: 0 as unknown, history: 3 });
      return () => config.set(1);
    },
  },
};

test.each(Object.entries(cases))("%s repeats a pipelined read if the previous request was retried", async (_, each) => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { logger: false });
  const call = await each.prepare(client);
  const core = coreOf(client.session);
  const request = core.request.bind(core);
  let throttled: unknown;
  const { mock } = vi.spyOn(core, "request").mockImplementation((operation) => {
    if (throttled !== undefined || !each.first.test(describeRequest(operation))) return request(operation);
    throttled = operation;
    return Promise.reject(errorFromServer(ErrorCode.THROTTLED_OP, {}));
  });
  await call();
  expect(throttled).toBeDefined();
  const retry = mock.calls.findLastIndex(([operation]) => operation === throttled);
  expect(describeRequest(mock.calls[retry + 1]?.[0] ?? { op: "none" })).toMatch(each.next);
});

test.for([
  ["is missing only before the retry of its sync", 1, { value: 1 }],
  ["stays missing", Number.POSITIVE_INFINITY, { code: "NO_AUTH" }],
] as const)("SharedValue.get() reports the latest state if read permission %s", async ([, denials, expected]) => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { logger: false });
  await client.create("/a", "1");
  const core = coreOf(client.session);
  const request = core.request.bind(core);
  let [syncs, reads] = [0, 0];
  vi.spyOn(core, "request").mockImplementation((operation) => {
    if (operation.op === "multi" && syncs++ === 0) return Promise.reject(errorFromServer(ErrorCode.THROTTLED_OP, {}));
    if (operation.op === "getData" && reads++ < denials) return Promise.reject(errorFromServer(ErrorCode.NO_AUTH, {}));
    return request(operation);
  });
  expect(await new SharedValue(client, "/a").get().catch((error: unknown) => error)).toMatchObject(expected);
});

test("SharedValue.get() reads after its sync if a wrapper of the client delays the sync", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { logger: false });
  await client.create("/a", "1");
  // The write stands for one that a lagging server applies only during the sync.
  const sync: Client["sync"] = async (path, options) => {
    await client.exists(path);
    await client.set(path, "2");
    await client.sync(path, options);
  };
  const wrapper = new Proxy(client, {
    get(target, key) {
      if (key === "sync") return sync;
      const member: unknown = Reflect.get(target, key);
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
  expect(await new SharedValue(wrapper, "/a").get()).toMatchObject({ value: 2 });
});

function describeRequest(operation: { readonly op: string }): string {
  return "path" in operation ? `${operation.op} ${String(operation.path)}` : operation.op;
}
