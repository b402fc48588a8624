import { once } from "node:events";
import { Agent, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import fastify from "fastify";
import { expect, test } from "vitest";
import { main } from "../../examples/http-services/src/main.ts";
import { RunningService } from "../../examples/http-services/src/running-service.ts";
import { requestOrder } from "../docs/service-samples.ts";
import { eventually } from "../support/eventually.ts";
import { ownChroot, printed } from "./support.ts";

test("the http-services example balances requests across instances and survives the loss of one", async () => {
  const { servers, client } = await ownChroot();
  const lines = await printed(main, servers);
  const responses = lines.filter((line) => line.startsWith("{")).map((line) => JSON.parse(line));
  for (const response of responses) expect(response.text).toBe("Hello Ada");
  const shared = responses.slice(1, -1).map(({ from }) => from);
  expect(new Set(shared).size).toBe(2);
  expect(responses.at(-1)?.from).toBe(responses[0]?.from);

  await client.sync("/", { quorum: true });
  for (const service of ["greetings", "frontend"]) expect(await client.children(`/services/${service}`)).toEqual([]);
});

test("a service of the http-services example stops if a request on a keep-alive connection is in flight when the drain ends", async () => {
  const { servers } = await ownChroot();
  const app = fastify();
  app.get("/orders/1", (_, reply) => void reply.hijack());
  const service = await RunningService.start(app, { name: "orders", servers, routes() {} });
  const received = once(app.server, "request");
  const response = requestOrder((app.server.address() as AddressInfo).port, new Agent({ keepAlive: true }), 1, "GET");
  const [, pending] = (await received) as [unknown, ServerResponse];

  let isStopped = false;
  const stopped = service[Symbol.asyncDispose]().finally(() => {
    isStopped = true;
  });
  await eventually(() => !app.server.listening);
  pending.end();

  expect(await response).toMatchObject({ statusCode: 200 });
  await eventually(() => isStopped);
  await stopped;
});
