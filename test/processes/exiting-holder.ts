/** Holds a lock with `closeOnExit`, and exits as its scenario says when it receives a line on stdin. */
import { writeSync } from "node:fs";
import tls from "node:tls";
import { isMainThread, Worker } from "node:worker_threads";
import { type ConnectOptions, connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { Queue } from "@quorate/sync";

export interface Scenario {
  readonly servers: string;
  readonly path: string;
  /** Default `exit`, with status 7. */
  readonly ending?: "exit" | "throw" | "reject" | "close and exit";
  /** The state of the connection at the exit. Default: idle. */
  readonly state?: "requests in flight" | "full send buffer" | "reconnecting";
  readonly options?: ConnectOptions;
  /** Each further client holds the lock `<path>-<index>`. Default 1. */
  readonly clients?: number;
  readonly lockDelayMs?: number;
  /** Also claims an item of this queue. */
  readonly queue?: string;
  readonly inThread?: boolean;
  /** Adds an `exit` listener after the clients have connected. It prints whether all leases are still held. */
  readonly listener?: {
    readonly added: "earlier" | "just before the exit";
    readonly ending?: "throw" | "exit";
    /** When `process.emit` is reset to its first value, as the package signal-exit does. */
    readonly emitReset?: "before" | "after";
    /** Runs it as signal-exit does: from a replacement of `process.emit`, after the ordinary listeners. */
    readonly replacesEmit?: boolean;
  };
  /** Whether a lease's abort listener calls `process.exit(9)`. */
  readonly exitsOnAbort?: boolean;
  /** Arguments of `tls.setDefaultCACertificates()`. */
  readonly defaultCa?: { readonly atStart?: string[]; readonly atExit?: string[] };
  /**
   * How many times slower the clock runs during the exit, so that a busy machine does not use up its 500 ms. Default
   * 10.
   */
  readonly slowdown?: number;
}

const scenario = JSON.parse(process.env["SCENARIO"] ?? "") as Scenario;
const { servers, path, ending = "exit", state, clients = 1, lockDelayMs, slowdown = 10 } = scenario;
const print = (line: string): void => void writeSync(1, `${line}\n`);
const told = (): Promise<unknown> => new Promise((resolve) => process.stdin.once("data", resolve));

const firstEmit: unknown = Reflect.get(process, "emit");
const signals: AbortSignal[] = [];

function setDefaultCa(certificates: string[] | undefined): void {
  if (certificates === undefined) return;
  (tls as unknown as { setDefaultCACertificates(certificates: string[]): void }).setDefaultCACertificates(certificates);
}

function addListener({ ending: listenerEnding, emitReset, replacesEmit }: NonNullable<Scenario["listener"]>): void {
  if (emitReset === "before") Reflect.set(process, "emit", firstEmit);
  const listener = (): void => {
    print(signals.some(({ aborted }) => aborted) ? "listener without the lock" : "listener with the lock");
    if (listenerEnding === "throw") throw new Error("a faulty exit listener");
    if (listenerEnding === "exit") process.exit(9);
  };
  if (replacesEmit === true) {
    process.on("SIGHUP", () => {});
    Reflect.set(process, "emit", (...args: unknown[]): unknown => {
      const result: unknown = Reflect.apply(firstEmit as () => unknown, process, args);
      if (args[0] === "exit") listener();
      return result;
    });
  } else process.on("exit", listener);
  if (emitReset === "after") Reflect.set(process, "emit", firstEmit);
}

process.once("exit", () => {
  const now = performance.now.bind(performance);
  const start = now();
  performance.now = () => start + (now() - start) / slowdown;
});

async function hold(lock: string) {
  const client = await connect(servers, { sessionTimeoutMs: 600_000, closeOnExit: true, ...scenario.options });
  const lease = await new Mutex(client, lock, { lockDelayMs }).acquire();
  signals.push(lease.signal);
  lease.signal.addEventListener("abort", () => {
    print(`lost ${lock}`);
    if (scenario.exitsOnAbort === true) process.exit(9);
    // Neither a release nor an error in a listener may change what the exit does.
    void lease.release();
    // Bun and Deno end the process as soon as a listener throws during the exit.
    if (!("bun" in process.versions || "deno" in process.versions)) throw new Error("a faulty listener");
  });
  return client;
}

async function holdAndExit(): Promise<void> {
  setDefaultCa(scenario.defaultCa?.atStart);
  const client = await hold(path);
  for (let index = 1; index < clients; index++) await hold(`${path}-${index}`);
  if (scenario.queue !== undefined) await new Queue(client, scenario.queue).take();
  if (scenario.listener?.added === "earlier") addListener(scenario.listener);
  print("holding");
  await told();
  if (state === "reconnecting") {
    print("exiting");
    for await (const current of client.states()) if (current === "suspended") break;
  } else if (state !== undefined) {
    const [count, bytes] = state === "full send buffer" ? [20, 900_000] : [100, 10];
    for (let sent = 0; sent < count; sent++) client.set(path, new Uint8Array(bytes)).catch(() => {});
    // The client writes at the end of the tick.
    await new Promise((resolve) => process.nextTick(resolve));
  }
  setDefaultCa(scenario.defaultCa?.atExit);
  if (scenario.listener?.added === "just before the exit") addListener(scenario.listener);
  if (ending === "reject") return void Promise.reject(new Error("the crash"));
  if (ending === "throw") {
    return process.nextTick(() => {
      throw new Error("the crash");
    });
  }
  if (ending === "close and exit") void client.close();
  process.exit(7);
}

if (scenario.inThread === true && isMainThread) {
  const worker = new Worker(new URL(import.meta.url), { stdin: true });
  worker.once("exit", (status) => process.exit(status));
  await told();
  worker.stdin?.write("\n");
} else await holdAndExit();
