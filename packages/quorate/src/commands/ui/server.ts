import { once } from "node:events";
import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { systemRandom } from "@quorate/core";

const host = "127.0.0.1";

/**
 * A page for the person who has started it. Other people on this machine can reach its port too, and so can any site that is open in a browser here.
 * So the page asks for a cookie, which only the addresses with a token give, and answers only under its own names.
 */
export class OwnPage implements AsyncDisposable {
  readonly #server;
  /** Opens the page any number of times. For the terminal. */
  readonly #token: string = systemRandom.uuid();
  /** Opens it once: others can read it in the list of processes while the browser starts. */
  #tokenForOnce: string | undefined = systemRandom.uuid();
  readonly #visitor: string = systemRandom.uuid();

  private constructor(page: RequestListener) {
    this.#server = createServer((request, response) => {
      if (this.#admits(request, response)) page(request, response);
    });
  }

  /** @throws Error of the system if the port is not available; 0 stands for any free one */
  static async serve(page: RequestListener, port: number): Promise<OwnPage> {
    const own = new OwnPage(page);
    own.#server.listen(port, host);
    await once(own.#server, "listening");
    return own;
  }

  get address(): string {
    return this.#addressWith(this.#token);
  }

  get addressForOnce(): string {
    return this.#addressWith(this.#tokenForOnce ?? "");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = once(this.#server, "close");
    this.#server.close();
    this.#server.closeAllConnections();
    await closed;
  }

  get #port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  #addressWith(token: string): string {
    return `http://${host}:${this.#port}/?token=${token}`;
  }

  /** Otherwise it has answered. */
  #admits({ headers, url = "" }: IncomingMessage, response: ServerResponse): boolean {
    const names = [host, "localhost", "[::1]"].map((name) => `${name}:${this.#port}`);
    const isOurs = headers.host !== undefined && names.includes(headers.host);
    if (!isOurs || (headers.origin !== undefined && headers.origin !== `http://${headers.host}`)) {
      refuse(response, "This page answers only under its own address.");
      return false;
    }
    // Cookies do not tell ports apart.
    const cookie = `quorate-ui-${this.#port}=${this.#visitor}`;
    if (headers.cookie?.split("; ").includes(cookie) === true) return true;
    const token = /^\/\?token=([\da-f-]+)$/.exec(url)?.[1];
    if (token === undefined || (token !== this.#token && token !== this.#tokenForOnce)) {
      refuse(response, "Open the address that quorate ui has printed: it has a token.");
      return false;
    }
    if (token === this.#tokenForOnce) this.#tokenForOnce = undefined;
    response.setHeader("set-cookie", `${cookie}; HttpOnly; SameSite=Strict; Path=/`);
    // The page itself asks for the next one: behind a link from elsewhere, browsers send no strict cookie with a redirect.
    send(response, 200, "text/html", '<!doctype html><meta http-equiv="refresh" content="0;url=/">');
    return false;
  }
}

function refuse(response: ServerResponse, text: string): void {
  send(response, 403, "text/plain", `${text}\n`);
}

function send(response: ServerResponse, status: number, type: string, text: string): void {
  const headers = {
    "content-type": `${type}; charset=utf-8`,
    "cache-control": "no-store",
    "referrer-policy": "no-referrer",
  };
  response.writeHead(status, headers).end(text);
}
