import type { Client, ConnectionState } from "@quorate/core";

/** The client's health, in the format of `@nestjs/terminus`. */
export type QuorateHealth = {
  /** `up` while the client is connected to a server that accepts writes. */
  readonly status: "up" | "down";
  readonly state: ConnectionState;
  /** Whether the server is cut off from its quorum and serves only reads. */
  readonly readOnly: boolean;
};

/** Reports the state of the connection. It works by itself, and as an indicator for `@nestjs/terminus` 11 or later. */
export class QuorateHealthIndicator {
  readonly #client: Client;

  constructor(client: Client) {
    this.#client = client;
  }

  /**
   * Sends no request and never throws. With terminus, call `health.check([() => indicator.check()])`.
   *
   * @param key the name of the entry in the result. Default `zookeeper`.
   */
  check<Key extends string = "zookeeper">(key: Key = "zookeeper" as Key): Record<Key, QuorateHealth> {
    const { state, readOnly } = this.#client;
    const status = state === "connected" && !readOnly ? "up" : "down";
    return { [key]: { status, state, readOnly } } as Record<Key, QuorateHealth>;
  }
}
