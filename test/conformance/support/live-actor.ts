import { type DriverSession, type Logger, systemRandom } from "@quorate/core";
import type { Operation, WatchEventType } from "@quorate/protocol";
import { eventually } from "../../support/eventually.ts";
import { ask } from "../../support/wire.ts";
import { sessionBounds } from "./settings.ts";
import type { ActorOptions } from "./steps.ts";
import type { Way } from "./ways.ts";

export interface Seen {
  readonly type: WatchEventType;
  readonly path: string;
}

type State = "connecting" | "connected" | "expired" | "refused" | "closed";

/** How long a session may take to connect. */
const searchBoundMs = 60_000;

/** One session of a script, opened by the driver under test over a route that can be blocked. */
export class LiveActor {
  readonly name: string;
  readonly #session: DriverSession;
  readonly #way: Way;
  #state: State = "connecting";
  /** Listeners for the next state change. */
  #onState: (() => void)[] = [];
  #events: Seen[] = [];
  sessionId = 0n;

  private constructor(name: string, way: Way, options: ActorOptions) {
    this.name = name;
    this.#way = way;
    this.#session = way.driver.open(
      {
        servers: [way.entrance],
        sessionTimeoutMs: options.sessionTimeoutMs ?? sessionBounds.maxMs,
        attemptTimeoutMs: 3_000,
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
        disconnected: () => this.#enter("connecting"),
        attemptFailed: () => {},
        expired: () => this.#enter("expired"),
        authFailed: () => this.#enter("refused"),
        watch: ({ type, path }) => this.#events.push({ type, path }),
      },
    );
  }

  static async open(name: string, way: Way, options: ActorOptions): Promise<LiveActor> {
    const actor = new LiveActor(name, way, options);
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
        const timer = setTimeout(() => reject(new Error(`${this.name} did not connect within ${searchBoundMs} ms`)), searchBoundMs);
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
    this.#way.block();
    await eventually(() => this.#state !== "connected", { intervalMs: 2 });
    // Wait until the server notices. Until then the session's watches exist, and affect other sessions' checkWatches
    // results.
    const id = `0x${this.sessionId.toString(16)}`;
    await eventually(async () => !(await ask(this.#way.server, "wchc")).includes(id), { intervalMs: 2 });
  }

  async comeBack(): Promise<void> {
    this.#way.unblock();
    await this.settled();
  }

  async close(): Promise<void> {
    await this.#session.close();
    this.#enter("closed");
    await this.#way.close();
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
