import { type Client, type ConnectOptions, connect, type Transport, wireDriver } from "@quorate/core";
import { defaultTransport } from "../../../packages/core/src/transport/default-transport.ts";

export interface Traffic {
  /** The frames sent, including handshakes and pings. */
  readonly requests: number;
  /** The bytes in both directions. */
  readonly bytes: number;
}

/** Counts the traffic of the clients that it connects. Create it inside the simulation, if there is one. */
export class TrafficMeter {
  /** While true, no new connection succeeds. */
  isOffline = false;
  readonly #transport: Transport;
  readonly #drops = new Set<() => void>();
  #requests = 0;
  #bytes = 0;

  constructor(transport: Transport = defaultTransport()) {
    this.#transport = transport;
  }

  connect(connectString: string, options?: ConnectOptions): Promise<Client> {
    const transport: Transport = {
      resolve: (host) => this.#transport.resolve(host),
      connect: (target, events) => {
        if (this.isOffline) throw new Error("the test keeps the client offline");
        const stream = this.#transport.connect(target, {
          open: () => events.open(),
          close: (cause) => events.close(cause),
          data: (chunk) => {
            this.#bytes += chunk.length;
            events.data(chunk);
          },
        });
        const drop = (): void => {
          this.#drops.delete(drop);
          stream.destroy();
          events.close(new Error("the test dropped the connection"));
        };
        this.#drops.add(drop);
        return {
          queuedBytes: 0,
          write: (bytes) => {
            this.#sent(bytes);
            stream.write(bytes);
          },
          destroy: () => {
            this.#drops.delete(drop);
            stream.destroy();
          },
        };
      },
    };
    return connect(connectString, { driver: wireDriver({ transport }), sessionTimeoutMs: 30_000, ...options });
  }

  /** The traffic until `action` has finished. */
  async measure(action: () => Promise<unknown>): Promise<Traffic> {
    const [requests, bytes] = [this.#requests, this.#bytes];
    await action();
    return { requests: this.#requests - requests, bytes: this.#bytes - bytes };
  }

  dropConnections(): void {
    for (const drop of [...this.#drops]) drop();
  }

  /** The wire driver writes only whole frames. */
  #sent(bytes: Uint8Array): void {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    for (let at = 0; at < bytes.length; at += 4 + view.getInt32(at)) this.#requests++;
    this.#bytes += bytes.length;
  }
}
