import { once } from "node:events";
import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { systemRandom } from "@quorate/core";

const host = "127.0.0.1";

/**
 * Serves a page only to the user who started it. Other local users, and any site open in a local browser, can also
 * reach the port. The server therefore requires a cookie that only a token URL sets, and checks the Host and Origin
 * headers.
 */
export class PrivateServer implements AsyncDisposable {
  readonly #server;
  /** A reusable token, for the URL that is printed. */
  readonly #token: string = systemRandom.uuid();
  /** A single-use token for launching the browser, because other users can see it in the process list. */
  #singleUseToken: string | undefined = systemRandom.uuid();
  readonly #cookieValue: string = systemRandom.uuid();

  private constructor(page: RequestListener) {
    this.#server = createServer((request, response) => {
      if (this.#authorize(request, response)) page(request, response);
    });
  }

  /** @throws a system error if the port is unavailable. Port 0 selects any free port. */
  static async serve(page: RequestListener, port: number): Promise<PrivateServer> {
    const own = new PrivateServer(page);
    // Without `exclusive`, the workers of node:cluster would share one port.
    own.#server.listen({ port, host, exclusive: true });
    await once(own.#server, "listening");
    return own;
  }

  get address(): string {
    return this.#addressWith(this.#token);
  }

  get singleUseAddress(): string {
    return this.#addressWith(this.#singleUseToken ?? "");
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

  /** Returns whether the request may proceed. If not, the response has been sent. */
  #authorize({ headers, url = "" }: IncomingMessage, response: ServerResponse): boolean {
    const names = [host, "localhost", "[::1]"].map((name) => `${name}:${this.#port}`);
    const isOurs = headers.host !== undefined && names.includes(headers.host);
    if (!isOurs || (headers.origin !== undefined && headers.origin !== `http://${headers.host}`)) {
      forbid(response, "Forbidden: unexpected Host or Origin header.");
      return false;
    }
    // Cookies are shared across ports, so the name includes the port.
    const cookie = `quorate-ui-${this.#port}=${this.#cookieValue}`;
    if (headers.cookie?.split("; ").includes(cookie) === true) return true;
    const token = /^\/\?token=([\da-f-]+)$/.exec(url)?.[1];
    if (token === undefined || (token !== this.#token && token !== this.#singleUseToken)) {
      forbid(response, "Forbidden: open the URL that quorate ui printed, including its token.");
      return false;
    }
    if (token === this.#singleUseToken) this.#singleUseToken = undefined;
    response.setHeader("set-cookie", `${cookie}; HttpOnly; SameSite=Strict; Path=/`);
    // Use a meta refresh: after a cross-site link, browsers do not send a SameSite=Strict cookie on an HTTP redirect.
    // The script keeps the fragment, which holds the view and its search.
    const script = '<script>location.replace("/" + location.hash)</script>';
    send(response, 200, "text/html", `<!doctype html>${script}<meta http-equiv="refresh" content="0;url=/">`);
    return false;
  }
}

function forbid(response: ServerResponse, text: string): void {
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
