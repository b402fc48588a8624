import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

/** A real HTTP server to register as a service instance. By default it responds with its name. */
export class HttpBackend {
  readonly name: string;
  readonly seen: string[] = [];
  status = 200;
  readonly #server: Server;

  private constructor(name: string) {
    this.name = name;
    this.#server = createServer((incoming, outgoing) => void this.#serve(incoming, outgoing));
  }

  static async listen(name: string): Promise<HttpBackend> {
    const backend = new HttpBackend(name);
    await new Promise<void>((resolve) => void backend.#server.listen(0, "127.0.0.1", resolve));
    return backend;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  async close(): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => void this.#server.close(resolve));
  }

  async #serve(incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
    let body = "";
    for await (const chunk of incoming.setEncoding("utf8")) body += chunk as string;
    this.seen.push(`${incoming.method} ${incoming.url}${body === "" ? "" : ` ${body}`}`);
    if (incoming.url === "/hang") return;
    if (incoming.url === "/break") {
      outgoing.write("half");
      setTimeout(() => outgoing.destroy(), 10);
      return;
    }
    outgoing.writeHead(this.status).end(this.name);
  }
}
