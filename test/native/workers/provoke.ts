/**
 * Provokes one bug of the npm package `zookeeper`, through the driver or the bare binding, and prints the result. It
 * prints nothing if the bug crashes the process.
 *
 *   provoke.ts <fault> driver|binding <connect string>
 */
import { once } from "node:events";
import { createRequire } from "node:module";
import { Worker } from "node:worker_threads";
import {
  type Client,
  type ConnectOptions,
  connect,
  type Driver,
  type DriverSession,
  QuorateError,
  wireDriver,
} from "@quorate/core";
import { native } from "@quorate/native";
import { holdEventLoop } from "../../support/process/hold-event-loop.ts";

const [fault = "", by = "", connectString = ""] = process.argv.slice(2);

type Watcher = (type: number, state: number, path: string) => void;
type Done = (code: number, text: string, ...rest: readonly unknown[]) => void;

interface Zk extends NodeJS.EventEmitter {
  readonly state: number;
  init(config: object): void;
  close(): void;
  a_create(path: string, data: Uint8Array, flags: number, done: Done): number;
  a_get(path: string, watch: boolean, done: Done): number;
  a_exists(path: string, watch: boolean, done: Done): number;
  aw_exists(path: string, watcher: Watcher, done: Done): number;
  a_set(path: string, data: Uint8Array, version: number, done: Done): number;
  a_delete_(path: string, version: unknown, done: Done): number;
  add_auth(scheme: string, credential: string, done: Done): number;
  a_get_acl(path: string, done: Done): number;
}

/** Creates a bare C client and, unless `waits` is false, waits for it to connect. */
async function bare(options: { readonly servers?: string; readonly waits?: boolean } = {}): Promise<Zk> {
  const Zookeeper = createRequire(import.meta.url)("zookeeper") as new (config: object) => Zk;
  const { servers = connectString, waits = true } = options;
  const config = { connect: servers, timeout: 6000, debug_level: 0, host_order_deterministic: false };
  const zk = new Zookeeper(config);
  const connected = once(zk, "connect");
  zk.init(config);
  if (waits) await connected;
  return zk;
}

function driven(options: ConnectOptions = {}): Promise<Client> {
  return connect(connectString, { driver: native(), sessionTimeoutMs: 6000, retry: false, ...options });
}

/** More than a socket accepts in one write, even while the other end is reading. */
const largeBytes = 32_000_000;

function print(report: object): void {
  console.log(JSON.stringify(report));
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Returns "done", the error code, or "nothing" if the promise does not settle in time. */
async function outcome(promise: Promise<unknown>, withinMs: number): Promise<string> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<string>((resolve) => {
    timer = setTimeout(resolve, withinMs, "nothing");
  });
  const settled = promise.then(
    () => "done",
    (error: unknown) => (QuorateError.isQuorateError(error) ? error.code : String(error)),
  );
  const first = await Promise.race([settled, late]);
  clearTimeout(timer);
  return first;
}

/** Repeats a request until it gets no response. */
async function untilFrozen(ask: () => Promise<unknown>): Promise<void> {
  while ((await outcome(ask(), 500)) !== "nothing");
}

/** Whether timers keep firing while `work` runs. */
async function ticksDuring(work: () => unknown): Promise<boolean> {
  let ticks = 0;
  const timer = setInterval(() => ticks++, 10);
  await work();
  clearInterval(timer);
  return ticks > 0;
}

async function setUp<T>(work: (client: Client) => Promise<T>): Promise<T> {
  await using client = await connect(connectString, { driver: wireDriver() });
  return await work(client);
}

type Scenario = { readonly driver: () => Promise<void>; readonly binding: () => Promise<void> };

const scenarios: Readonly<Record<string, Scenario>> = {
  "a large response in small segments": {
    async driver() {
      const client = await driven();
      const { data } = await client.get("/large");
      print({ bytes: data?.length, state: client.state, isSameSession: client.session.id === 0x1234n });
      process.exit(0);
    },
    async binding() {
      const zk = await bare();
      const code = await new Promise<number>((resolve) => zk.a_get("/large", false, resolve));
      print({ code });
      process.exit(0);
    },
  },
  "get_acl on a missing node": {
    async driver() {
      const client = await driven();
      print({
        outcome: await outcome(client.getAcl("/missing"), 5000),
        alive: (await client.exists("/missing")) === undefined,
      });
      await client.close();
    },
    async binding() {
      const zk = await bare();
      await new Promise((resolve) => zk.a_get_acl("/missing", resolve));
    },
  },
  "closing the client from one of two triggered watchers": {
    async driver() {
      const client = await driven();
      await setUp((other) => other.transaction().create("/w1").create("/w2").commit());
      let events = 0;
      const watches = ["/w1", "/w2"].map((path) => client.watch(path));
      await Promise.all(watches.map(({ ready }) => ready));
      const follow = async (watch: (typeof watches)[number]): Promise<void> => {
        for await (const _event of watch) {
          events++;
          await client.close();
        }
      };
      const following = watches.map((watch) => follow(watch));
      await setUp((other) => other.transaction().set("/w1", "1").set("/w2", "1").commit());
      await Promise.all(following.map((each) => each.catch(() => {})));
      print({ isNotified: events > 0, state: client.state });
    },
    async binding() {
      const zk = await bare();
      await setUp((other) => other.transaction().create("/w1").create("/w2").commit());
      // Both watch the same znode, so one event triggers both.
      const watch = (): Promise<unknown> => new Promise((resolve) => zk.aw_exists("/w1", () => zk.close(), resolve));
      await Promise.all([watch(), watch()]);
      await setUp((other) => other.transaction().set("/w1", "1").set("/w2", "1").commit());
      await pause(1000);
    },
  },
  "one watcher for two clients": {
    async driver() {
      await setUp((other) => other.create("/w"));
      const clients = [await driven(), await driven()];
      let events = 0;
      for (const client of clients) {
        const watch = client.watch("/w");
        void (async () => {
          for await (const _event of watch) events++;
        })();
        await watch.ready;
      }
      await setUp((other) => other.set("/w", "1"));
      while (events < 2) await pause(10);
      print({ events });
      for (const client of clients) await client.close();
    },
    async binding() {
      await setUp((other) => other.create("/w"));
      const watcher: Watcher = () => {};
      for (const zk of [await bare(), await bare()]) {
        await new Promise((resolve) => zk.aw_exists("/w", watcher, resolve));
      }
      await setUp((other) => other.set("/w", "1"));
      await pause(1000);
    },
  },
  "a version that is a BigInt": {
    async driver() {
      // Bypass the client, which validates the version too.
      let session: DriverSession | undefined;
      const { name, capabilities, open } = native();
      const opened = (...given: Parameters<Driver["open"]>): DriverSession => {
        session = open(...given);
        return session;
      };
      const client = await driven({ driver: { name, capabilities, open: opened } });
      const version = 1n as unknown as number;
      print({ outcome: await outcome(session?.request({ op: "delete", path: "/x", version }) ?? pause(0), 5000) });
      await client.close();
    },
    async binding() {
      const zk = await bare();
      zk.a_delete_("/x", 1n, () => {});
    },
  },
  "an unsolicited response": {
    async driver() {
      const client = await driven();
      const states: string[] = [];
      for await (const state of client.states()) {
        states.push(state);
        // The server sends its unsolicited response after the response to this request.
        if (states.length === 1) client.exists("/x").catch(() => {});
        if (states.length >= 3) break;
      }
      print({ states });
      process.exit(0);
    },
    async binding() {
      const zk = await bare();
      zk.a_exists("/x", false, () => {});
      await pause(3000);
    },
  },
  "a malformed response": {
    async driver() {
      const client = await driven();
      print({ outcome: await outcome(client.get("/x"), 5000) });
      process.exit(0);
    },
    async binding() {
      const zk = await bare();
      const responded = new Promise((resolve) => zk.a_get("/x", false, (...args) => resolve(print({ args }))));
      print({ outcome: await outcome(responded, 3000) });
      process.exit(0);
    },
  },
  "a request larger than the socket buffer": {
    async driver() {
      const client = await driven({ maxRequestBytes: 2 * largeBytes });
      // Wait, because the C client would flush a request made from within its own callback without help.
      await pause(300);
      print({ outcome: await outcome(client.set("/large", new Uint8Array(largeBytes)), 30_000) });
      process.exit(0);
    },
    async binding() {
      const zk = await bare();
      await pause(300);
      const responded = new Promise((resolve) => zk.a_set("/large", new Uint8Array(largeBytes), -1, resolve));
      print({ outcome: await outcome(responded, 5000) });
      process.exit(0);
    },
  },
  "a rejected credential": {
    async driver() {
      const client = await driven();
      let refused = "";
      const isTicking = await ticksDuring(async () => {
        refused = await outcome(client.addAuth({ scheme: "nosuch", credential: "secret" }), 5000);
        await pause(500);
      });
      print({ refused, isTicking });
      await client.close();
    },
    async binding() {
      const zk = await bare();
      zk.add_auth("nosuch", "secret", () => {});
      zk.a_exists("/", false, (code) => {
        print({ code });
        process.exit(0);
      });
    },
  },
  "an unknown host name": {
    async driver() {
      const isTicking = await ticksDuring(async () => {
        const failed = await connect("no-such-host.invalid:2181", { driver: native(), connectTimeoutMs: 1500 }).catch(
          (error: QuorateError) => error,
        );
        print({ code: (failed as QuorateError).code });
      });
      print({ isTicking });
    },
    async binding() {
      const zk = await bare({ servers: "no-such-host.invalid:2181", waits: false });
      print({ outcome: await outcome(once(zk, "close"), 3000), state: zk.state });
      process.exit(0);
    },
  },
  "a closed port": {
    async driver() {
      const failed = await connect(connectString, { driver: native(), connectTimeoutMs: 1500 }).catch(
        (error: QuorateError) => error,
      );
      print({
        code: (failed as QuorateError).code,
        says: new RegExp(`${connectString} .*ECONNREFUSED`).test((failed as Error).message),
      });
    },
    async binding() {
      const zk = await bare({ waits: false });
      const any = Promise.race(["connect", "connecting", "close", "error"].map((event) => once(zk, event)));
      print({ outcome: await outcome(any, 3000) });
      process.exit(0);
    },
  },
  "closing when the server is frozen": {
    async driver() {
      const client = await driven();
      await untilFrozen(() => client.get("/freezing"));
      print({ isTicking: await ticksDuring(() => client.close()), state: client.state });
    },
    async binding() {
      const zk = await bare();
      await untilFrozen(() => new Promise((resolve) => zk.a_get("/freezing", false, resolve)));
      print({ isTicking: await ticksDuring(() => zk.close()) });
    },
  },
  "using a client that was closed twice": {
    async driver() {
      const client = await driven();
      const { session } = client;
      const pending = Array.from({ length: 200 }, (_, index) => client.create(`/many-${index}`));
      const outcomes = pending.map((each) => outcome(each, 5000));
      await Promise.all([client.close(), client.close()]);
      await client.close();
      const settled = await Promise.all(outcomes);
      print({ unsettled: settled.filter((each) => each === "nothing").length, kinds: [...new Set(settled)].sort() });
      print({ after: [await outcome(client.get("/x"), 5000), await outcome(session.get("/x"), 5000)] });
    },
    async binding() {
      const zk = await bare();
      zk.close();
      zk.close();
      const after = new Promise((resolve) => zk.a_exists("/x", false, resolve));
      print({ after: await outcome(after, 2000) });
      process.exit(0);
    },
  },
  "a blocked event loop": {
    async driver() {
      const client = await driven({ sessionTimeoutMs: 1000 });
      const { session } = client;
      holdEventLoop(3000);
      // Check synchronously, before any timer or I/O callback has run.
      print({ isStillValid: performance.now() < session.validUntil });
      await new Promise((resolve) => session.signal.addEventListener("abort", resolve, { once: true }));
      const next = await client.whenConnected();
      print({ isNew: next.id !== session.id });
      await client.close();
    },
    async binding() {
      const zk = await bare();
      holdEventLoop(7000);
      print({ state: zk.state });
      process.exit(0);
    },
  },
  "an event loop blocked for two thirds of the session timeout": {
    async driver() {
      const client = await driven({ sessionMarginMs: 500 });
      const states: string[] = [];
      void (async () => {
        for await (const state of client.states()) states.push(state);
      })();
      await client.exists("/");
      holdEventLoop(4200);
      await client.exists("/");
      print({ states });
      await client.close();
    },
    async binding() {
      const zk = await bare();
      const firstEvent = Promise.race(["connecting", "close"].map((event) => once(zk, event).then(() => event)));
      holdEventLoop(4200);
      print({ event: await firstEvent });
      process.exit(0);
    },
  },
  "releasing watch callbacks": {
    async driver() {
      const client = await driven();
      await setUp((other) => other.create("/w"));
      const kept: WeakRef<object>[] = [];
      for (let round = 0; round < 20; round++) {
        const watch = client.watch("/w");
        await watch.ready;
        kept.push(new WeakRef(watch));
        await watch.close();
        await setUp((other) => other.set("/w", String(round)));
      }
      // The last watch may still be referenced from a register.
      print({ areKept: (await countAlive(kept)) > 1 });
      await client.close();
    },
    async binding() {
      const zk = await bare();
      await setUp((other) => other.create("/w"));
      const kept: WeakRef<object>[] = [];
      for (let round = 0; round < 20; round++) {
        await new Promise<void>((resolve) => {
          const watcher: Watcher = () => resolve();
          kept.push(new WeakRef(watcher));
          zk.aw_exists("/w", watcher, () => void setUp((other) => other.set("/w", String(round))));
        });
      }
      print({ areKept: (await countAlive(kept)) > 1 });
      process.exit(0);
    },
  },
  "a worker thread": {
    driver: () => inThread("driver"),
    binding: () => inThread("binding"),
  },
  "within a worker thread": {
    async driver() {
      try {
        native();
      } catch (error) {
        const { code, message } = error as QuorateError;
        print({ code, message });
      }
    },
    async binding() {
      const zk = await bare();
      zk.a_exists("/", false, () => process.exit(0));
    },
  },
};

async function inThread(what: string): Promise<void> {
  const thread = new Worker(new URL(import.meta.url), { argv: ["within a worker thread", what, connectString] });
  await once(thread, "exit");
}

async function countAlive(refs: readonly WeakRef<object>[]): Promise<number> {
  for (let turn = 0; turn < 10; turn++) {
    await pause(20);
    (globalThis as { gc?: () => void }).gc?.();
  }
  return refs.filter((ref) => ref.deref() !== undefined).length;
}

const scenario = scenarios[fault];
if (scenario === undefined) throw new Error(`no such fault: ${fault}`);
await scenario[by as "driver" | "binding"]();
