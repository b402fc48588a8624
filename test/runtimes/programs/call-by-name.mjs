// Calls a service by name in every supported way, and prints the responses. With the argument `undici`, it uses
// undici's fetch as the global fetch.
import { createServer } from "node:http";
import { connect } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { createDispatcher } from "@quorate/registry/undici";
import { EmbeddedServer } from "@quorate/testing";
import { request, fetch as undiciFetch } from "undici";

if (process.argv[2] === "undici") globalThis.fetch = undiciFetch;

const http = createServer((_, response) => response.end("orders"));
await new Promise((resolve) => void http.listen(0, "127.0.0.1", resolve));
const server = await EmbeddedServer.start();
const client = await connect(server.connectString);
const registry = new ServiceRegistry(client);
await registry.register({ name: "orders", address: "127.0.0.1", port: http.address().port });

const orders = await registry.discover("orders");
const responses = [await orders.run(async (instance) => (await fetch(orders.resolve(instance))).text())];
try {
  const dispatcher = createDispatcher(registry);
  responses.push(await (await fetch("http://orders.service", { dispatcher })).text());
  responses.push(await (await request("http://orders.service", { dispatcher })).body.text());
  await dispatcher.close();
} catch (error) {
  responses.push(`${error.code}: ${error.message}`);
}
console.log(JSON.stringify(responses));

await client.close();
await server.close();
http.closeAllConnections();
http.close();
