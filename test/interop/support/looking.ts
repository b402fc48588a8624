import type { Client, Stat } from "@quorate/core";
import { ignoreNoNode } from "@quorate/core/recipe";

/** Sees what a server holds: everything written through any member before, which a plain read may miss. */
export class Looking {
  readonly #client: Client;

  constructor(client: Client) {
    this.#client = client;
  }

  /** None where the path is gone, as a container is some time after its last child. */
  async children(path: string): Promise<string[]> {
    await this.#client.sync(path, { quorum: true });
    return ((await ignoreNoNode(this.#client.children(path))) ?? []).sort();
  }

  async stat(path: string): Promise<Stat | undefined> {
    await this.#client.sync(path, { quorum: true });
    return this.#client.exists(path);
  }

  /** The session whose ephemeral znode this is, in hexadecimal; undefined if there is no such znode. */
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
