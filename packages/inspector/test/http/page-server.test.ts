import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type RequestListener, request, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { type Client, connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { sendEvents } from "../../src/http/events.ts";
import { createInspector, type Inspector, type InspectorOptions } from "../../src/index.ts";
import type { Update } from "../../src/view.ts";

let zookeeper: EmbeddedServer;
let client: Client;
const open: AsyncDisposable[] = [];

beforeAll(async () => {
  zookeeper = await EmbeddedServer.start();
  client = await connect(zookeeper.connectString);
});

afterEach(async () => {
  for (const one of open.splice(0).toReversed()) await one[Symbol.asyncDispose]();
});

afterAll(async () => {
  await client.close();
  await zookeeper.close();
});

/** A web server, closed after the test. */
class Web implements AsyncDisposable {
  readonly #server: Server;

  private constructor(listener: RequestListener) {
    this.#server = createServer(listener);
  }

  static async serve(listener: RequestListener): Promise<Web> {
    const web = new Web(listener);
    web.#server.listen(0, "127.0.0.1");
    await once(web.#server, "listening");
    open.push(web);
    return web;
  }

  get host(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  connections(): Promise<number> {
    return new Promise((resolve) => this.#server.getConnections((_, count) => resolve(count)));
  }

  async send(path: string, { method = "GET", headers = {}, body = "" }: RequestOptions = {}): Promise<HttpResponse> {
    const outgoing = request(`http://${this.host}${path}`, { method, headers, agent: false }).end(body);
    const [response] = await once(outgoing, "response");
    let text = "";
    for await (const chunk of response.setEncoding("utf8")) text += chunk;
    return { status: response.statusCode, headers: response.headers, text };
  }

  /** Posts a change with the headers that the page sends. */
  change(value: unknown, headers: Readonly<Record<string, string>> = {}): Promise<HttpResponse> {
    const own = { "content-type": "application/json", origin: `http://${this.host}`, ...headers };
    return this.send("/change", { method: "POST", headers: own, body: JSON.stringify(value) });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    this.#server.close();
    await once(this.#server, "close");
  }
}

interface RequestOptions {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

interface HttpResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

async function inspected(options?: InspectorOptions): Promise<Inspector> {
  const inspector = await createInspector(client, options);
  open.push(inspector);
  return inspector;
}

async function served(options?: InspectorOptions): Promise<Web> {
  return Web.serve((await inspected(options)).handle);
}

function codeIn({ text }: HttpResponse): unknown {
  return (JSON.parse(text) as { readonly error: { readonly code: string } }).error.code;
}

test("the page loads only its own files, by relative URLs", async () => {
  const web = await served();
  const page = await web.send("/");
  expect(page).toMatchObject({ status: 200, headers: { "content-type": "text/html; charset=utf-8" } });
  expect(page.headers["content-security-policy"]).toContain("default-src 'none'; script-src 'self'; style-src 'self'");
  const links = [...page.text.matchAll(/(?:src|href)="([^"]+)"/g)].map(([, link = ""]) => link);
  expect(links.toSorted()).toEqual(["data:,", "page.css", "page.js"]);
  expect(page.text).not.toMatch(/<script[^>]*>[^<]|<style| style=| on\w+=/);
  expect(await web.send("/page.js")).toMatchObject({ status: 200, headers: { "x-content-type-options": "nosniff" } });
  expect(await web.send("/page.css")).toMatchObject({ status: 200, headers: { "content-type": /css/ } });
});

test("handle() works at any mount path, whether or not the framework strips it from the URL", async () => {
  const { handle } = await inspected();
  const web = await Web.serve((incoming, response) => {
    const { url = "" } = incoming;
    if (url.startsWith("/plain/")) return handle(incoming, response);
    // As Express does for `app.use("/zk", handle)`.
    const rest = url.slice("/zk".length);
    return handle(
      Object.assign(incoming, { originalUrl: url, url: rest.startsWith("/") ? rest : `/${rest}` }),
      response,
    );
  });
  for (const path of ["/plain/", "/plain/page.js", "/zk/", "/zk/page.js", "/zk/tree?path=/"]) {
    expect(await web.send(path), path).toMatchObject({ status: 200 });
  }
  expect(await web.send("/zk")).toMatchObject({ status: 308, headers: { location: "zk/" } });
});

test("znode names and data that look like HTML are served as JSON", async () => {
  const web = await served();
  const name = "<img src=x onerror=alert(1)>";
  await client.create(`/${name}`, "<script>alert(1)</script>");
  const tree = await eventually(async () => {
    const response = await web.send("/tree?path=/");
    return response.text.includes("onerror") && response;
  });
  expect(tree.headers).toMatchObject({
    "content-type": "application/json; charset=utf-8",
    "x-content-type-options": "nosniff",
    "cache-control": "no-store",
  });
  const znode = await web.send(`/znode?path=${encodeURIComponent(`/${name}`)}`);
  expect(JSON.parse(znode.text)).toMatchObject({ path: `/${name}`, type: "text", text: "<script>alert(1)</script>" });
});

test("an invalid request gets an HTTP error status and an error code", async () => {
  const web = await served();
  const missing = await web.send("/znode?path=/missing");
  expect([missing.status, codeIn(missing)]).toEqual([404, "NO_NODE"]);
  const wrong = await web.send("/znode?path=no-path");
  expect([wrong.status, codeIn(wrong)]).toEqual([400, "INVALID_ARGUMENT"]);
  expect(await web.send("/nothing")).toMatchObject({ status: 404 });
  expect(await web.send("/tree", { method: "POST" })).toMatchObject({ status: 405, headers: { allow: "GET" } });
  expect(await web.send("/change")).toMatchObject({ status: 405, headers: { allow: "POST" } });
});

test("POST /change returns the problem and the position of a syntax error as fields", async () => {
  await client.create("/config/pool", '{"size":10}', { parents: true });
  const web = await served({ allowChanges: true });
  const response = await web.change({ do: "edit-config", path: "/config/pool", text: '{\n"size":}', version: 0 });
  const message = "the text is not valid json: expected a value at line 2, column 8";
  expect(JSON.parse(response.text).error).toEqual({
    code: "CHANGE_REFUSED",
    message: `edit /config/pool: ${message}`,
    invalidText: { message, position: { line: 2, column: 8 }, mayBeOtherFormat: true },
  });
});

test("POST /change requires allowChanges, a matching Origin and a JSON body within the size limit", async () => {
  const edit = { do: "edit-config", path: "/config/limits", text: '{"limit":20}', version: 0 };
  await client.create("/config/limits", '{"limit":10}', { parents: true });
  const readOnly = await (await served()).change(edit);
  expect([readOnly.status, codeIn(readOnly)]).toEqual([403, "CHANGE_REFUSED"]);

  const web = await served({ allowChanges: true, authorOf: ({ headers }) => headers["x-user"] as string });
  expect(await web.change(edit, { origin: "https://elsewhere.example" })).toMatchObject({ status: 403 });
  expect(await web.change(edit, { origin: "null" })).toMatchObject({ status: 403 });
  const json = { "content-type": "application/json" };
  expect(await web.send("/change", { method: "POST", headers: json, body: "{}" })).toMatchObject({ status: 403 });
  expect(await web.change(edit, { "content-type": "text/plain" })).toMatchObject({ status: 415 });
  expect(await web.change({ ...edit, text: "x".repeat(7 * 1024 * 1024) })).toMatchObject({ status: 413 });
  for (const nonsense of [null, 1, {}, { do: "delete-all", path: "/" }, { ...edit, text: 1 }]) {
    expect(await web.change(nonsense), JSON.stringify(nonsense)).toMatchObject({ status: 400 });
  }
  expect(Buffer.from((await client.get("/config/limits")).data ?? []).toString()).toBe('{"limit":10}');

  expect(await web.change(edit, { "x-user": "ada" })).toMatchObject({ status: 200 });
  expect(Buffer.from((await client.get("/config/limits")).data ?? []).toString()).toBe('{"limit":20}');
  const late = await web.change(edit);
  expect([late.status, codeIn(late)]).toEqual([409, "BAD_VERSION"]);
});

test("POST /change accepts a body that a framework has already parsed", async () => {
  await client.create("/config/parsed", "a", { parents: true });
  const { handle } = await inspected({ allowChanges: true });
  const web = await Web.serve((incoming, response) => {
    let text = "";
    incoming.setEncoding("utf8").on("data", (chunk: string) => (text += chunk));
    incoming.once("end", () => handle(Object.assign(incoming, { body: JSON.parse(text) as unknown }), response));
  });
  const edit = { do: "edit-config", path: "/config/parsed", text: "b", version: 0 };
  expect(await web.change(edit)).toMatchObject({ status: 200 });
});

/** Reads events until the connection ends. */
async function subscribe(
  web: Web,
): Promise<{ readonly updates: Update[]; readonly ended: Promise<unknown>; leave(): void }> {
  const outgoing = request(`http://${web.host}/updates`, { agent: false }).end();
  const [response] = await once(outgoing, "response");
  expect(response.headers["content-type"]).toBe("text/event-stream");
  const updates: Update[] = [];
  let text = "";
  response.setEncoding("utf8").on("data", (chunk: string) => {
    const events = `${text}${chunk}`.split("\n\n");
    text = events.pop() ?? "";
    for (const event of events) {
      const data = /^event: update\ndata: (.*)$/.exec(event)?.[1];
      if (data !== undefined) updates.push(JSON.parse(data) as Update);
    }
  });
  response.on("error", () => {});
  return {
    updates,
    ended: new Promise((resolve) => response.once("close", resolve)),
    leave: () => void outgoing.destroy(),
  };
}

test("GET /updates streams changes until the browser disconnects or the inspector closes", async () => {
  const inspector = await inspected();
  const web = await Web.serve(inspector.handle);
  const [first, second] = [await subscribe(web), await subscribe(web)];
  await eventually(() => first.updates.some(({ anew, complete }) => anew === true || complete));
  await client.create("/services/orders/one", '{"name":"orders","id":"one","address":"a","port":1}', {
    parents: true,
    mode: "ephemeral",
  });
  await eventually(() => first.updates.some(({ put }) => put.some(({ path }) => path.startsWith("/services"))));
  expect(await web.connections()).toBe(2);
  first.leave();
  await eventually(async () => (await web.connections()) === 1);
  await inspector.close();
  await second.ended;
  await eventually(async () => (await web.connections()) === 0);
  expect(await web.send("/tree")).toMatchObject({ status: 503 });
});

test("sendEvents() applies backpressure and disconnects a client that stops reading", async () => {
  let pulled = 0;
  const large = { sessions: "x".repeat(1024 * 1024) } as unknown as Update;
  async function* endless(): AsyncGenerator<Update> {
    for (;;) {
      pulled++;
      yield large;
    }
  }
  let isCutOff = false;
  const web = await Web.serve((_, response) => {
    response.once("close", () => (isCutOff = true));
    sendEvents(response, { allowChanges: false, path: "/" }, endless(), new AbortController().signal).catch(() =>
      response.destroy(),
    );
  });
  vi.useFakeTimers();
  try {
    const outgoing = request(`http://${web.host}/`, { agent: false }).end();
    outgoing.on("error", () => {});
    const [response] = await once(outgoing, "response");
    response.on("error", () => {}).pause();
    while (!isCutOff) await vi.advanceTimersByTimeAsync(1_000);
    expect(pulled).toBeLessThan(100);
  } finally {
    vi.useRealTimers();
  }
});

test("more than ten open pages cause no MaxListenersExceededWarning", async () => {
  using emitWarning = vi.spyOn(process, "emitWarning");
  const web = await Web.serve((await inspected()).handle);
  const pages = await Promise.all(Array.from({ length: 12 }, () => fetch(`http://${web.host}/updates`)));
  await Promise.all(pages.map(async ({ body }) => body?.cancel()));
  expect(emitWarning).not.toHaveBeenCalled();
});
