import type { IncomingMessage, ServerResponse } from "node:http";
import type { Inspection } from "../inspection/inspection.ts";
import type { Change } from "../view.ts";
import { jsonOf } from "./body.ts";
import { sendEvents } from "./events.ts";
import { Refusal, statusOf, whatOf } from "./refusal.ts";

/** For one answer of the servers. */
const answerMs = 15_000;

/** Scripts and styles come from this server alone, and no script can make HTML of a text. */
const policy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src data:",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
].join("; ");

const headers = {
  "content-security-policy": policy,
  "x-content-type-options": "nosniff",
  "referrer-policy": "no-referrer",
  "cross-origin-resource-policy": "same-origin",
  "cache-control": "no-store",
};

const files = {
  "": ["html", "text/html; charset=utf-8"],
  "page.js": ["script", "text/javascript; charset=utf-8"],
  "page.css": ["style", "text/css; charset=utf-8"],
} as const;

/** Answers requests for the page, its data and its changes. */
export class PageServer {
  readonly #inspection: Inspection;
  readonly #allowChanges: boolean;
  readonly #authorOf: AuthorOf | undefined;
  readonly #closing = new AbortController();

  constructor(inspection: Inspection, allowChanges: boolean, authorOf: AuthorOf | undefined) {
    this.#inspection = inspection;
    this.#allowChanges = allowChanges;
    this.#authorOf = authorOf;
  }

  close(): void {
    this.#closing.abort();
  }

  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
    const gone = new AbortController();
    const leave = (): void => gone.abort();
    response.once("close", leave);
    this.#closing.signal.addEventListener("abort", leave);
    try {
      if (this.#closing.signal.aborted) throw new Refusal(503, "CLOSED", "the inspector is closed");
      await this.#route(request, response, gone.signal);
    } catch (error) {
      if (response.headersSent) response.destroy();
      else sendJson(response, statusOf(error), { error: whatOf(error) });
    } finally {
      this.#closing.signal.removeEventListener("abort", leave);
    }
  }

  async #route(request: IncomingMessage, response: ServerResponse, signal: AbortSignal): Promise<void> {
    const { name, query, isWithoutSlash } = addressOf(request);
    if (isWithoutSlash) {
      // The page's own addresses are relative: without the slash they would lead to its neighbours.
      response.writeHead(308, { location: `${name}/` }).end();
      return;
    }
    const isChange = name === "change";
    const method = isChange ? "POST" : "GET";
    if (request.method !== method) {
      response.setHeader("allow", method);
      throw new Refusal(405, "INVALID_ARGUMENT", `only ${method} here`);
    }
    if (isFile(name)) {
      const [file, type] = files[name];
      const { default: page } = await import("#page");
      response.setHeader("content-type", type).end(page[file]);
      return;
    }
    if (name === "updates") {
      const settings = { allowChanges: this.#allowChanges, path: this.#inspection.path };
      await sendEvents(response, settings, this.#inspection.updates({ signal }), signal);
      return;
    }
    const callOptions = { signal, timeoutMs: answerMs };
    sendJson(
      response,
      200,
      isChange ? await this.#change(request, callOptions) : await this.#read(name, query, callOptions),
    );
  }

  #read(name: string, query: URLSearchParams, callOptions: Bounds): Promise<unknown> {
    const path = query.get("path") ?? "/";
    const after = query.get("after");
    switch (name) {
      case "tree":
        return this.#inspection.tree(path, { ...(after !== null && { after }), ...callOptions });
      case "znode":
        return this.#inspection.znode(path, callOptions);
      case "search":
        return this.#inspection.search(query.get("text") ?? "", callOptions);
      case "versions":
        return this.#inspection.configVersions(path, callOptions);
      default:
        throw new Refusal(404, "INVALID_ARGUMENT", "there is no such page");
    }
  }

  async #change(request: IncomingMessage, callOptions: Bounds): Promise<unknown> {
    refuseStrangers(request);
    const asked = await jsonOf(request);
    if (typeof asked !== "object" || asked === null) throw new Refusal(400, "INVALID_ARGUMENT", "this is no change");
    const author = this.#authorOf?.(request);
    await this.#inspection.change(asked as Change, { ...(author !== undefined && { author }), ...callOptions });
    return {};
  }
}

export type AuthorOf = (request: IncomingMessage) => string | undefined;

interface Bounds {
  readonly signal: AbortSignal;
  readonly timeoutMs: number;
}

function isFile(name: string): name is keyof typeof files {
  return Object.hasOwn(files, name);
}

/** A request that another site made a browser send has that site's origin. */
function refuseStrangers({ headers: { origin, host } }: IncomingMessage): void {
  if (origin === undefined || origin.replace(/^https?:\/\//, "") !== host) {
    const text =
      "changes come from the page itself: Origin has to name this host. A proxy before it has to pass Host on";
    throw new Refusal(403, "NO_AUTH", text);
  }
}

/** Frameworks take the path at which they have mounted us from `url`, and keep the whole one in `originalUrl`. */
function addressOf(request: IncomingMessage & { readonly originalUrl?: string }): {
  readonly name: string;
  readonly query: URLSearchParams;
  readonly isWithoutSlash: boolean;
} {
  const { url = "/", originalUrl = url } = request;
  const [path = "", query] = originalUrl.split("?", 2);
  const name = path.slice(path.lastIndexOf("/") + 1);
  return { name, query: new URLSearchParams(query), isWithoutSlash: name !== "" && /^\/?(\?|$)/.test(url) };
}

function sendJson(response: ServerResponse, status: number, value: unknown): void {
  response.writeHead(status, { "content-type": "application/json; charset=utf-8" }).end(JSON.stringify(value));
}
