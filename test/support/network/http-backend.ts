import { createServer, type IncomingMessage, type Server, type ServerOptions, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { promisify } from "node:util";

/** A real HTTP server to register as a service instance. By default it responds with its name. */
export class HttpBackend {
  readonly name: string;
  readonly seen: string[] = [];
  /** The responses to `/hang`, which the test may end. */
  readonly hanging: ServerResponse[] = [];
  status = 200;
  readonly #server: Server;

  private constructor(name: string, options: ServerOptions) {
    this.name = name;
    this.#server = createServer(options, (incoming, outgoing) => void this.#serve(incoming, outgoing));
  }

  static async listen(name: string, options: ServerOptions = {}): Promise<HttpBackend> {
    const backend = new HttpBackend(name, options);
    await new Promise<void>((resolve) => void backend.#server.listen(0, "127.0.0.1", resolve));
    return backend;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** The number of open connections. */
  connections(): Promise<number> {
    return promisify(this.#server.getConnections.bind(this.#server))();
  }

  async close(): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => void this.#server.close(resolve));
  }

  async #serve(incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
    let body = "";
    for await (const chunk of incoming.setEncoding("utf8")) body += chunk as string;
    this.seen.push(`${incoming.method} ${incoming.url}${body === "" ? "" : ` ${body}`}`);
    if (incoming.url === "/hang") return void this.hanging.push(outgoing);
    if (incoming.url === "/break") {
      outgoing.write("half");
      setTimeout(() => outgoing.destroy(), 10);
      return;
    }
    outgoing.writeHead(this.status).end(this.name);
  }
}
