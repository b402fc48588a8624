import type { ByteStream } from "@quorate/core";
import type { ProxyMode, ReplyMatch } from "@quorate/testing";
import type {
  ServerStream,
  ServerStreamEvents,
} from "../../../packages/testing/src/embedded/connection/server-stream.ts";
import { ReplyDrop } from "../../../packages/testing/src/proxy/reply-drop.ts";
import { ProxyCounters, type ProxyStats, Traffic } from "../../../packages/testing/src/proxy/traffic.ts";
import type { Host } from "../../../packages/testing/src/simulation/time/host.ts";
import { thisWorld } from "./world.ts";

let proxies = 0;

/** A fault proxy between simulated hosts. */
export class SimulatedProxy {
  readonly host: string = `proxy${++proxies}`;
  readonly port = 2181;
  readonly #target: string;
  readonly #machine: Host;
  readonly #relays = new Set<Relay>();
  readonly #drops = new Set<ReplyDrop>();
  readonly #counters = new ProxyCounters();
  #mode: ProxyMode = "pass";
  #isClosed = false;
  delayMs = 0;

  /** @param target the name of the host to forward to */
  constructor(target: string) {
    this.#target = target;
    this.#machine = thisWorld().host(this.host);
    thisWorld().network.listen(this.host, this.#machine, (stream) => this.#accept(stream));
  }

  get connectString(): string {
    return `${this.host}:${this.port}`;
  }

  get mode(): ProxyMode {
    return this.#mode;
  }

  set mode(mode: ProxyMode) {
    this.#mode = mode;
    if (mode !== "blackhole") for (const relay of [...this.#relays]) if (relay.hasLostBytes) relay.cut();
  }

  cut(): number {
    const { size } = this.#relays;
    for (const relay of [...this.#relays]) relay.cut();
    return size;
  }

  dropReply(match: ReplyMatch = {}): ReplyDrop {
    const drop = new ReplyDrop(match);
    this.#drops.add(drop);
    void drop.settled.then(() => this.#drops.delete(drop));
    return drop;
  }

  stats(): ProxyStats {
    return this.#counters.snapshot(this.#relays.size);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const drop of this.#drops) drop.cancel();
    this.cut();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #accept(stream: ServerStream): ServerStreamEvents | undefined {
    if (this.#mode === "refuse" || this.#isClosed) return undefined;
    this.#counters.connections++;
    const relay = new Relay(stream, {
      host: this.#machine,
      target: this.#target,
      traffic: new Traffic(this.#counters, this.#drops),
      delayMs: () => this.delayMs,
      isBlackhole: () => this.#mode === "blackhole",
      over: () => this.#relays.delete(relay),
    });
    this.#relays.add(relay);
    return relay;
  }
}

interface RelayContext {
  readonly host: Host;
  readonly target: string;
  readonly traffic: Traffic;
  delayMs(): number;
  isBlackhole(): boolean;
  over(): void;
}

/** A client connection and its upstream connection to the server. */
class Relay implements ServerStreamEvents {
  readonly #client: ServerStream;
  readonly #server: ByteStream | undefined;
  readonly #context: RelayContext;
  #dueAt = 0;
  #isOver = false;
  hasLostBytes = false;

  constructor(client: ServerStream, context: RelayContext) {
    const { target, traffic } = context;
    this.#client = client;
    this.#context = context;
    this.hasLostBytes = context.isBlackhole();
    if (this.hasLostBytes) return;
    this.#server = thisWorld().network.connect(
      { host: target, address: target, port: 2181, tls: undefined },
      {
        open: () => {},
        data: (chunk) => {
          if (context.isBlackhole()) return void (this.hasLostBytes = true);
          const { pass, cut } = traffic.reply(Buffer.from(chunk));
          if (pass.length > 0) this.#pass(() => client.write(pass));
          if (cut) this.#pass(() => this.cut());
        },
        close: () => this.#pass(() => this.cut()),
      },
    );
  }

  data(chunk: Uint8Array): void {
    if (this.#context.isBlackhole()) return void (this.hasLostBytes = true);
    const bytes = Buffer.from(chunk);
    this.#context.traffic.request(bytes);
    this.#pass(() => this.#server?.write(bytes));
  }

  drain(): void {}

  close(): void {
    this.#pass(() => this.cut());
  }

  cut(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#client.destroy();
    this.#server?.destroy();
    this.#context.traffic.end();
    this.#context.over();
  }

  /** Delivers data in order, after the delay. Data that is due in blackhole mode is dropped. */
  #pass(deliver: () => void): void {
    const { host, delayMs, isBlackhole } = this.#context;
    this.#dueAt = Math.max(this.#dueAt, thisWorld().now + delayMs());
    host.at(this.#dueAt, () => {
      if (isBlackhole()) this.hasLostBytes = true;
      else if (!this.#isOver) deliver();
    });
  }
}
