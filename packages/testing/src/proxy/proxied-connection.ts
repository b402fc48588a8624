import { connect, type Socket } from "node:net";
import { realTimers } from "@quorate/core/internal";
import { Pipe, type PipeHooks } from "./pipe.ts";
import type { Traffic } from "./traffic.ts";

/** The target of a proxy's connections. */
export interface ProxyTarget {
  readonly host: string;
  readonly port: number;
}

/** The proxy of a connection, as the connection sees it. */
export interface ConnectionContext {
  target(): ProxyTarget | Promise<ProxyTarget>;
  /** How long to retry a connection that the server refuses. */
  readonly dialRetryMs: number;
  /** Returns the bytes for the server in place of a piece from the client. */
  rewrite(piece: Buffer): Buffer;
  delayMs(): number;
  isBlackhole(): boolean;
  /** Called once, when both ends of the connection are gone. */
  onClosed(connection: ProxiedConnection): void;
}

const redialIntervalMs = 20;

/** A client's connection, with the proxy's connection to the server for it. */
export class ProxiedConnection {
  readonly #client: Socket;
  readonly #context: ConnectionContext;
  readonly #traffic: Traffic | undefined;
  #server: Socket | undefined;
  #hasLostBytes = false;

  constructor(client: Socket, traffic: Traffic | undefined, context: ConnectionContext) {
    this.#client = client;
    this.#traffic = traffic;
    this.#context = context;
    // The `close` that follows an error tells the other side.
    client.on("error", () => {});
    client.on("close", () => this.#onSocketClosed());
    if (context.isBlackhole()) this.#swallowAll();
    else void this.#dial();
  }

  /** Whether the proxy has swallowed bytes, so that neither side could make sense of the next ones. */
  get hasLostBytes(): boolean {
    return this.#hasLostBytes;
  }

  /** Destroys both sides now. */
  cut(): void {
    this.#client.destroy();
    this.#server?.destroy();
  }

  /** Plays a server that accepts and does nothing: it reads, so that the client's bytes vanish. */
  #swallowAll(): void {
    this.#hasLostBytes = true;
    this.#client.resume();
  }

  async #dial(): Promise<void> {
    const deadlineMs = realTimers.performance.now() + this.#context.dialRetryMs;
    for (;;) {
      if (this.#client.destroyed) return;
      const server = await this.#tryDial();
      if (this.#client.destroyed) {
        server?.destroy();
        return;
      }
      if (server !== undefined) return this.#join(server);
      if (this.#context.isBlackhole()) return this.#swallowAll();
      if (realTimers.performance.now() >= deadlineMs) {
        this.#client.resetAndDestroy();
        return;
      }
      await new Promise<void>((resolve) => realTimers.setTimeout(resolve, redialIntervalMs));
    }
  }

  /** Connects to the server; undefined if that fails. */
  async #tryDial(): Promise<Socket | undefined> {
    try {
      const target = await this.#context.target();
      const server = connect({ ...target, allowHalfOpen: true, noDelay: true });
      this.#server = server;
      server.on("close", () => this.#onSocketClosed());
      return await new Promise((resolve) => {
        server.once("connect", () => resolve(server));
        server.on("error", () => resolve(undefined));
      });
    } catch {
      return undefined;
    }
  }

  #join(server: Socket): void {
    const shared: Omit<PipeHooks, "filter"> = {
      delayMs: () => this.#context.delayMs(),
      swallows: () => this.#context.isBlackhole(),
      onLoss: () => {
        this.#hasLostBytes = true;
      },
    };
    new Pipe(this.#client, server, {
      ...shared,
      filter: (chunk) => {
        const pass = this.#context.rewrite(chunk);
        this.#traffic?.request(pass);
        return { pass, isLast: false };
      },
    });
    new Pipe(server, this.#client, {
      ...shared,
      filter: (chunk) => {
        const { pass, cut } = this.#traffic?.reply(chunk) ?? { pass: chunk, cut: false };
        if (cut) server.destroy();
        return { pass, isLast: cut };
      },
    });
  }

  #onSocketClosed(): void {
    if (!this.#client.destroyed || this.#server?.destroyed === false) return;
    this.#traffic?.end();
    this.#context.onClosed(this);
  }
}
