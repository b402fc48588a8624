import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { eventually } from "../../support/eventually.ts";

/**
 * Faults on the connection of a follower to its leader, which `ensemble.partition()` does not offer. Members that run
 * as local processes are connected through proxies in this process. Create it before the ensemble starts, so that it
 * sees the sockets that those proxies accept.
 */
export class QuorumLinks implements Disposable {
  readonly #accepted = new Set<Socket>();
  /** For the port of each stalled proxy, the function that stalls one of its sockets. */
  readonly #stalls = new Map<number | undefined, (socket: Socket) => void>();
  readonly #onAccepted = (message: unknown): void => {
    const { socket } = message as { readonly socket: Socket };
    this.#accepted.add(socket);
    socket.once("close", () => this.#accepted.delete(socket));
    this.#stalls.get(socket.localPort)?.(socket);
  };

  constructor() {
    subscribe("net.server.socket", this.#onAccepted);
  }

  async between(ensemble: ZooKeeperEnsemble, follower: number, leader: number): Promise<QuorumLink> {
    const port = await eventually(async () => {
      const line = new RegExp(`^server\\.${leader}=[^:]+:(\\d+)`, "m").exec(
        await ensemble.fourLetter(follower, "conf"),
      );
      return line !== null && Number(line[1]);
    });
    if (this.#socketsAt(port).length === 0) throw new Error(`member ${follower} does not follow member ${leader}`);
    return {
      resetFollower: () => {
        for (const socket of this.#socketsAt(port)) socket.resetAndDestroy();
      },
      stallToLeader: () => this.#stall(port, (socket) => socket.pause()),
      stallToFollower: () => this.#stall(port, (socket) => socket.cork()),
    };
  }

  /** Ends all stalls, and closes their connections. */
  heal(): void {
    for (const socket of this.#accepted) if (this.#stalls.has(socket.localPort)) socket.destroy();
    this.#stalls.clear();
  }

  [Symbol.dispose](): void {
    unsubscribe("net.server.socket", this.#onAccepted);
  }

  #stall(port: number, stall: (socket: Socket) => void): void {
    this.#stalls.set(port, stall);
    for (const socket of this.#socketsAt(port)) stall(socket);
  }

  #socketsAt(port: number): Socket[] {
    return [...this.#accepted].filter(({ localPort }) => localPort === port);
  }
}

/** A stall is how TCP presents the loss of all packets in one direction. It also applies to later connections. */
export interface QuorumLink {
  resetFollower(): void;
  stallToLeader(): void;
  stallToFollower(): void;
}
