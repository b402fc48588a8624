/** Runs in a pod. Sends 8 requests a second for at most an hour: half through the Service, half through the registry. */
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { log } from "../log.ts";
import { sessionOptions } from "../session-options.ts";

const [servers, serviceUrl] = process.argv.slice(2);
if (!servers || !serviceUrl) throw new Error("usage: node load.js <servers> <URL of the Service>");
await using client = await connect(servers, sessionOptions);
await using orders = await new ServiceRegistry(client).discover("orders");

/** Neither retries nor ejects an instance, so that every failure shows. */
async function post(route: "Service" | "registry", path: string): Promise<void> {
  try {
    const url = route === "Service" ? new URL(path, serviceUrl) : orders.resolve(undefined, { path });
    const response = await fetch(url, { method: "POST", signal: AbortSignal.timeout(12_000) });
    await response.text();
    log(response.ok ? "response" : "failure", route);
  } catch {
    log("failure", route);
  }
}

for (let round = 0; round < 4 * 3_600; round++) {
  // Both requests contend for one lock.
  void post("Service", `orders/${round % 10}`);
  void post("registry", `orders/${round % 10}`);
  await pause(250);
}
