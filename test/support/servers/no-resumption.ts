import { createServer, connect as dial, type Socket } from "node:net";
import type { EmbeddedServer } from "@quorate/testing";

/** The offset of the session id in a connect request: after the frame length, protocol version, zxid and timeout. */
const sessionIdAt = 4 + 4 + 8 + 4;

/**
 * Makes a server behave like ClickHouse Keeper, which cannot resume sessions and responds to a reconnect with a new
 * one. A proxy zeroes the session id in each connect request.
 */
export class NoResumption implements AsyncDisposable {
  readonly #server = createServer((client) => this.#accept(client));
  readonly #target: EmbeddedServer;

  private constructor(target: EmbeddedServer) {
    this.#target = target;
  }

  static async before(target: EmbeddedServer): Promise<NoResumption> {
    const proxy = new NoResumption(target);
    await new Promise<void>((resolve) => proxy.#server.listen(0, "127.0.0.1", resolve));
    return proxy;
  }

  get connectString(): string {
    const address = this.#server.address();
    return typeof address === "object" && address !== null ? `127.0.0.1:${address.port}` : "";
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #accept(client: Socket): void {
    const server = dial(this.#target.port, "127.0.0.1");
    client.once("data", (hello) => {
      Buffer.from(hello.buffer, hello.byteOffset, hello.length).writeBigInt64BE(0n, sessionIdAt);
      server.write(hello);
      client.pipe(server);
    });
    server.pipe(client);
    client.on("error", () => {}).on("close", () => server.destroy());
    server.on("error", () => {}).on("close", () => client.destroy());
  }
}
