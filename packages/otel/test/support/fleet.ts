import channels, { type ChannelListener } from "node:diagnostics_channel";
import { syncBuiltinESMExports } from "node:module";
import { PrometheusExporter, PrometheusSerializer } from "@opentelemetry/exporter-prometheus";
import { MeterProvider } from "@opentelemetry/sdk-metrics";
import { type Client, connect } from "@quorate/core";
import { type SimulatedEnsemble, type SimulatedProcess, simulate, type World } from "@quorate/testing/simulation";
import { sleep } from "../../../../test/support/sleep.ts";
import { QuorateInstrumentation } from "../../src/index.ts";

const minuteMs = 60_000;
const scrapeIntervalMs = 30_000;

/** What the program of a simulated process receives. */
export interface Pod {
  readonly client: Client;
  readonly otel: QuorateInstrumentation;
}

interface PodOptions {
  /** Each namespace has its own ensemble. Default "production". */
  readonly namespace?: "production" | "staging";
  /** The minute of a graceful shutdown. */
  readonly stopAt?: number;
}

/** The simulated processes of the job `app`. Each has its own client, instrumentation and Prometheus exporter. */
export class Fleet {
  /** The SASL users of the ensembles. A client logs in with the password at the time of `connect()`. */
  readonly users: { app: string } = { app: "first" };
  readonly ensembles: Readonly<Record<"production" | "staging", SimulatedEnsemble>>;
  readonly #world: World;
  /** The values of each series, by the number of the scrape. */
  readonly #series = new Map<string, (string | undefined)[]>();
  readonly #instrumentations: QuorateInstrumentation[] = [];

  private constructor(world: World, members: number) {
    this.#world = world;
    const settings = { saslUsers: this.users, tickTimeMs: 2_000 };
    this.ensembles = {
      production: world.ensemble({ ...settings, members }),
      staging: world.ensemble({ ...settings, members: 1 }),
    };
  }

  /**
   * Runs a scenario in virtual time, and resolves with all scrapes as the input of a promtool test group.
   *
   * @param members the number of servers in production
   */
  static async record(minutes: number, scenario: (fleet: Fleet) => unknown, members = 1): Promise<object> {
    let fleet: Fleet | undefined;
    let restoreChannels: (() => void) | undefined;
    try {
      await simulate({ seed: 1 }, async (world) => {
        restoreChannels ??= isolateChannels(world);
        fleet = new Fleet(world, members);
        await Promise.all([scenario(fleet), world.run(minutes * minuteMs + 5_000)]);
      });
    } finally {
      for (const each of fleet ? fleet.#instrumentations : []) each.disable();
      restoreChannels?.();
    }
    if (fleet === undefined || fleet.#series.size === 0) throw new Error("nothing was exported");
    return {
      interval: `${scrapeIntervalMs}ms`,
      input_series: [...fleet.#series].map(([series, values]) => ({
        series,
        values: Array.from(values, (value) => value ?? "_").join(" "),
      })),
    };
  }

  get minute(): number {
    return this.#world.now / minuteMs;
  }

  until(minute: number): Promise<void> {
    return sleep(Math.max(0, Math.ceil(minute * minuteMs - this.#world.now)));
  }

  at(minute: number, action: () => unknown): void {
    this.#world.at(Math.round(minute * minuteMs), action);
  }

  connect(namespace: PodOptions["namespace"] = "production"): Promise<Client> {
    const auth = { scheme: "sasl", username: "app", password: this.users.app } as const;
    return connect(this.ensembles[namespace].connectString, { auth, logger: false, sessionTimeoutMs: 40_000 });
  }

  start(instance: string, main: (pod: Pod) => unknown, options: PodOptions = {}): SimulatedProcess {
    const { namespace = "production", stopAt } = options;
    const process = this.#world.process(instance, async () => {
      const reader = new PrometheusExporter({ preventServerStart: true });
      const otel = new QuorateInstrumentation();
      this.#instrumentations.push(otel);
      otel.setMeterProvider(new MeterProvider({ readers: [reader] }));
      void this.#scrape(reader, `namespace="${namespace}",job="app",instance="${instance}"`);
      const client = await this.connect(namespace);
      const running = Promise.resolve(main({ client, otel }));
      if (stopAt === undefined) return void (await running);
      // Only an error before the shutdown fails the run.
      await Promise.race([running, this.until(stopAt)]);
      await this.until(stopAt);
      await client.shutdown();
      otel.disable();
      process.kill();
    });
    return process;
  }

  async #scrape(reader: PrometheusExporter, targetLabels: string): Promise<never> {
    for (;;) {
      await sleep(Math.ceil(scrapeIntervalMs - (this.#world.now % scrapeIntervalMs)));
      const index = Math.round(this.#world.now / scrapeIntervalMs);
      const text = new PrometheusSerializer().serialize((await reader.collect()).resourceMetrics);
      // The histograms are left out: no rule reads them, and they mix the processes.
      for (const [, name, value] of text.matchAll(/^(quorate_(?!lease_wait).*)\} (\S+)$/gm)) {
        const series = `${name},${targetLabels}}`;
        const values = this.#series.get(series) ?? [];
        values[index] = value;
        // Prometheus marks a series as stale if the next scrape lacks it.
        values[index + 1] = "stale";
        this.#series.set(series, values);
      }
    }
  }
}

/**
 * Simulated processes share one thread, so this passes to each subscriber only the messages of its own process. It does
 * not affect tracing channels.
 *
 * @returns a function that restores the module
 */
function isolateChannels(world: World): () => void {
  const { subscribe, unsubscribe } = channels;
  const currentHost = (): unknown => Reflect.get(world, "current");
  const filters = new WeakMap<ChannelListener, ChannelListener>();
  channels.subscribe = (name, listener) => {
    const host = currentHost();
    const filter: ChannelListener = (message) => {
      if (currentHost() === host) listener(message, name);
    };
    filters.set(listener, filter);
    subscribe(name, filter);
  };
  channels.unsubscribe = (name, listener) => unsubscribe(name, filters.get(listener) ?? listener);
  syncBuiltinESMExports();
  return () => {
    Object.assign(channels, { subscribe, unsubscribe });
    syncBuiltinESMExports();
  };
}
