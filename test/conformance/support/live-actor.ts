import { type DriverSession, type Logger, systemRandom } from "@quorate/core";
import type { Operation, WatchEventType } from "@quorate/protocol";
import { eventually } from "../../support/eventually.ts";
import { ask } from "../../support/network/wire.ts";
import type { Route } from "./routes.ts";
import { sessionTimeoutLimits } from "./settings.ts";
import type { ActorOptions } from "./steps.ts";

export interface Seen {
  readonly type: WatchEventType;
  readonly path: string;
}

type State = "connecting" | "connected" | "expired" | "refused" | "closed";

/** How long a session may take to connect. */
const connectTimeoutMs = 60_000;

/** One session of a script, opened by the driver under test over a route that can be blocked. */
export class LiveActor {
  readonly name: string;
  readonly #session: DriverSession;
  readonly #route: Route;
  #state: State = "connecting";
  /** Listeners for the next state change. */
  #onState: (() => void)[] = [];
  #events: Seen[] = [];
  sessionId = 0n;

  private constructor(name: string, route: Route, options: ActorOptions) {
    this.name = name;
    this.#route = route;
    this.#session = route.driver.open(
      {
        servers: [route.address],
        sessionTimeoutMs: options.sessionTimeoutMs ?? sessionTimeoutLimits.maxMs,
        attemptTimeoutMs: 3_000,
        connectTimeoutMs: 15_000,
        readOnly: false,
        // Far above the server's limit, so that oversized requests reach the server.
        maxRequestBytes: 8 * 1024 * 1024,
        credentials: options.credentials ?? [],
        sasl: options.sasl,
        tls: undefined,
        random: systemRandom,
        logger: silent,
      },
      {
        connected: ({ sessionId }) => {
          this.sessionId = sessionId;
          this.#enter("connected");
        },
        watchesDelayed: () => {},
        disconnected: () => this.#enter("connecting"),
        attemptFailed: () => {},
        expired: () => this.#enter("expired"),
        authFailed: () => this.#enter("refused"),
        watch: ({ type, path }) => this.#events.push({ type, path }),
      },
    );
  }

  static async open(name: string, route: Route, options: ActorOptions): Promise<LiveActor> {
    const actor = new LiveActor(name, route, options);
    await actor.settled();
    return actor;
  }

  get state(): State {
    return this.#state;
  }

  request(operation: Operation): Promise<unknown> {
    return this.#session.request(operation);
  }

  present(scheme: string, credential: Uint8Array): Promise<void> {
    return this.#session.addCredential({ scheme, credential });
  }

  /** Resolves once the session is connected or has ended. */
  async settled(): Promise<void> {
    while (this.#state === "connecting") {
      await new Promise<void>((resolve, reject) => {
        const timer = setTimeout(
          () => reject(new Error(`${this.name} did not connect within ${connectTimeoutMs} ms`)),
          connectTimeoutMs,
        );
        this.#onState.push(() => {
          clearTimeout(timer);
          resolve();
        });
      });
    }
  }

  /**
   * Waits for all events that the server has sent so far. One round trip suffices, because the server responds in
   * order.
   */
  async caughtUp(): Promise<void> {
    if (this.#state === "connecting") await this.settled();
    if (this.#state === "connected") await this.request({ op: "exists", path: "/", watch: false });
  }

  async seen(count: number): Promise<void> {
    await eventually(() => this.#events.length >= count, { intervalMs: 5 });
  }

  takeEvents(): readonly Seen[] {
    const events = this.#events;
    this.#events = [];
    return events;
  }

  async leave(): Promise<void> {
    this.#route.block();
    await eventually(() => this.#state !== "connected", { intervalMs: 2 });
    // Wait until the server notices. Until then the session's watches exist, and affect other sessions' checkWatches
    // results.
    const id = `0x${this.sessionId.toString(16)}`;
    await eventually(async () => !(await ask(this.#route.server, "wchc")).includes(id), { intervalMs: 2 });
  }

  async comeBack(): Promise<void> {
    this.#route.unblock();
    await this.settled();
  }

  async close(): Promise<void> {
    await this.#session.close();
    this.#enter("closed");
    await this.#route.close();
  }

  #enter(state: State): void {
    this.#state = state;
    const listeners = this.#onState;
    this.#onState = [];
    for (const listener of listeners) listener();
  }
}

function ignore(): void {}

const silent: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };
