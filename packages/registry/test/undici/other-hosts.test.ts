import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import * as undici from "undici";
import { Agent, type Dispatcher, getGlobalDispatcher, interceptors, request, setGlobalDispatcher } from "undici";
import { beforeEach, expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { HttpBackend } from "../../../../test/support/network/http-backend.ts";
import { ServiceRegistry } from "../../src/index.ts";
import { createDispatcher } from "../../src/undici.ts";

let registry: ServiceRegistry;
let direct: HttpBackend;
let proxy: HttpBackend;
let proxyAgent: Dispatcher;
let otherHost: string;

beforeEach(async () => {
  const server = await EmbeddedServer.start();
  const client = await connect(server.connectString, { logger: false });
  registry = new ServiceRegistry(client);
  [direct, proxy] = await Promise.all([HttpBackend.listen("direct"), HttpBackend.listen("proxy")]);
  await registry.register({ name: "orders", address: "127.0.0.1", port: direct.port });
  otherHost = `http://127.0.0.1:${direct.port}`;
  const [before, agent, origin] = [getGlobalDispatcher(), new Agent(), `http://127.0.0.1:${proxy.port}`];
  proxyAgent = agent.compose((dispatch) => (options, handler) => dispatch({ ...options, origin }, handler));
  setGlobalDispatcher(proxyAgent);
  return async () => {
    setGlobalDispatcher(before);
    await client.close();
    await Promise.all([agent.destroy(), direct.close(), proxy.close(), server.close()]);
  };
});

const get = async (url: string, dispatcher = getGlobalDispatcher()) => (await request(url, { dispatcher })).body.text();

test("the global dispatcher passes other hosts to its predecessor, and calls services directly", async () => {
  await using dispatcher = createDispatcher(registry);
  setGlobalDispatcher(dispatcher);
  expect([await get(otherHost), await get("http://orders.service")]).toEqual(["proxy", "direct"]);
  expect(await (await fetch(otherHost)).text()).toBe("proxy");
});

test("the option dispatcher also sends the requests for other hosts", async () => {
  const agent = new Agent();
  await using dispatcher = createDispatcher(registry, { dispatcher: agent });
  expect(await get(otherHost, dispatcher)).toBe("direct");
  await agent.close();
});

test.for(["close", "destroy"] as const)("%s() leaves the former global dispatcher open", async (end) => {
  const dispatcher = createDispatcher(registry);
  await dispatcher[end]();
  await expect(get(otherHost, dispatcher)).rejects.toMatchObject({ code: "UND_ERR_DESTROYED" });
  expect(await get(otherHost, proxyAgent)).toBe("proxy");
});

test("close() waits for a request to another host", async () => {
  const dispatcher = createDispatcher(registry);
  const events: string[] = [];
  const response = get(`${otherHost}/hang`, dispatcher);
  const hanging = await eventually(() => proxy.hanging[0]);
  const closing = dispatcher.close().then(() => events.push("closed"));
  await get(otherHost, proxyAgent);
  events.push("responded");
  hanging.end();
  await Promise.all([response, closing]);
  expect(events).toEqual(["responded", "closed"]);
});

test.for(["plain", "composed"])("createDispatcher() looks through a closed %s dispatcher of Quorate", async (kind) => {
  const former = createDispatcher(registry);
  setGlobalDispatcher(kind === "plain" ? former : former.compose(interceptors.retry()).compose(interceptors.dump()));
  await former.close();
  await using dispatcher = createDispatcher(registry);
  expect(await get(otherHost, dispatcher)).toBe("proxy");
});

// The undici that Node.js 20 and 22 include sets the global dispatcher if it loads first.
test.skipIf("Dispatcher1Wrapper" in undici)("an interceptor reaches a global dispatcher of undici 6", async () => {
  const legacy: Pick<Dispatcher, "dispatch"> = {
    dispatch(options, handler) {
      if (!("onConnect" in handler)) throw new Error("invalid onConnect method");
      return proxyAgent.dispatch(options, handler);
    },
  };
  setGlobalDispatcher(legacy as Dispatcher);
  await using dispatcher = createDispatcher(registry).compose(interceptors.retry());
  expect(await get(otherHost, dispatcher)).toBe("proxy");
});

test("destroy() aborts a request to another host if the global dispatcher has no settings", async () => {
  const agent = new Agent();
  setGlobalDispatcher(agent);
  const dispatcher = createDispatcher(registry);
  const outcome = get(`${otherHost}/hang`, dispatcher).catch((error: unknown) => error);
  const hanging = await eventually(() => direct.hanging[0]);
  await dispatcher.destroy();
  hanging.end();
  expect(await outcome).toMatchObject({ code: "UND_ERR_DESTROYED" });
  await agent.close();
});

test("a global Agent with settings sends the requests for other hosts", async () => {
  const agent = new Agent({ maxHeaderSize: 1 });
  setGlobalDispatcher(agent);
  await using dispatcher = createDispatcher(registry);
  await expect(get(otherHost, dispatcher)).rejects.toMatchObject({ code: "UND_ERR_HEADERS_OVERFLOW" });
  await agent.close();
});

test("the global dispatcher of Node.js gets its own kind of FormData, and no option dispatcher", async () => {
  const seen: Dispatcher.DispatchOptions[] = [];
  const builtIn: Pick<Dispatcher, "dispatch"> = {
    dispatch(options, handler) {
      seen.push(options);
      return proxyAgent.dispatch({ ...options, body: null }, handler);
    },
  };
  setGlobalDispatcher(builtIn as Dispatcher);
  await using dispatcher = createDispatcher(registry);
  const body = new undici.FormData();
  body.set("a", "b");
  await (await request(otherHost, { dispatcher, method: "POST", body })).body.text();
  expect(seen[0]).not.toHaveProperty("dispatcher");
  expect(seen[0]?.body).toBeInstanceOf(FormData);
  expect(Array.from(seen[0]?.body as Iterable<unknown>)).toEqual([["a", "b"]]);
});

test("other hosts stay reachable after a former dispatcher of Quorate inside a RetryAgent has closed", async () => {
  const former = createDispatcher(registry);
  setGlobalDispatcher(new undici.RetryAgent(former));
  await using dispatcher = createDispatcher(registry);
  await former.close();
  expect(await get(otherHost, dispatcher)).toBe("proxy");
});

test.for(["webSocketOptions", "eventSourceOptions"])(
  "the dispatcher has the %s of the dispatcher for other hosts",
  async (name) => {
    const limits = { maxPayloadSize: 1 };
    const limited = Object.defineProperty(new undici.Dispatcher(), name, { value: limits });
    await using given = createDispatcher(registry, { dispatcher: limited });
    setGlobalDispatcher(limited);
    await using first = createDispatcher(registry);
    setGlobalDispatcher(first);
    await using second = createDispatcher(registry);
    for (const dispatcher of [given, first, second]) expect(Reflect.get(dispatcher, name)).toBe(limits);
  },
);

test("the dispatcher has undici's default limits for WebSockets if the global Agent has no settings", async () => {
  const agent = new Agent();
  setGlobalDispatcher(agent);
  await using dispatcher = createDispatcher(registry);
  expect(Reflect.get(dispatcher, "webSocketOptions")).toEqual(Reflect.get(agent, "webSocketOptions"));
});
