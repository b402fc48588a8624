import type { Client, Stat } from "@quorate/core";
import { ignoreNoNode } from "@quorate/core/recipe";

/** Reads the servers' current state, including earlier writes through other members that a plain read can miss. */
export class ServerView {
  readonly #client: Client;

  constructor(client: Client) {
    this.#client = client;
  }

  /** Returns an empty array if the path does not exist, as after the servers remove an empty container. */
  async children(path: string): Promise<string[]> {
    await this.#client.sync(path, { quorum: true });
    return ((await ignoreNoNode(this.#client.children(path))) ?? []).sort();
  }

  async stat(path: string): Promise<Stat | undefined> {
    await this.#client.sync(path, { quorum: true });
    return this.#client.exists(path);
  }

  /** The id of the session that owns this ephemeral znode, in hexadecimal. Undefined if the znode does not exist. */
  async owner(path: string): Promise<string | undefined> {
    const stat = await this.stat(path);
    return stat && BigInt.asUintN(64, stat.ephemeralOwner).toString(16);
  }

  async bytes(path: string): Promise<Buffer> {
    await this.#client.sync(path, { quorum: true });
    return Buffer.from((await this.#client.get(path)).data ?? []);
  }

  async text(path: string): Promise<string> {
    return (await this.bytes(path)).toString();
  }
}
