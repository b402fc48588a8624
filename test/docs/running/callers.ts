import { ServiceRegistry } from "@quorate/registry";
import { createDispatcher } from "@quorate/registry/undici";
import { request } from "undici";
import { expect } from "vitest";
import { eventually } from "../../support/eventually.ts";
import type { RunningProcess } from "../../support/process/running-process.ts";
import type { Stage } from "./stage.ts";

/**
 * Calls the service `orders` continuously while the instance in `running` shuts down after SIGTERM. No request may
 * fail. The stage's web server is the remaining instance.
 */
export async function leaveUnderLoad({ client, webPort }: Stage, running: RunningProcess): Promise<void> {
  await using registry = new ServiceRegistry(client);
  await using orders = await registry.discover("orders");
  await orders.waitFor({ atLeast: 1 });
  await registry.register({ name: "orders", address: "127.0.0.1", port: webPort });
  await orders.waitFor({ atLeast: 2 });
  // A retry on another instance would hide a refused connection.
  await using dispatcher = createDispatcher(registry, { attempts: 1 });

  let isGone = false;
  void running.result.then(() => {
    isGone = true;
  });
  const responses = { leaving: 0, staying: 0 };
  const call = async (): Promise<void> => {
    while (!isGone) {
      const { statusCode, body } = await request("http://orders.service/orders/17", { method: "POST", dispatcher });
      expect(statusCode).toBeLessThan(300);
      responses[(await body.text()).includes("the stand-in") ? "staying" : "leaving"] += 1;
    }
  };
  const callers = Promise.all([call(), call(), call(), call()]);
  await Promise.race([callers, eventually(() => responses.leaving > 20 && responses.staying > 20)]);
  running.kill("SIGTERM");
  await callers;
}

/** Sends a request to a sample that prints its `server.address()`. */
export async function statusOf(running: RunningProcess): Promise<number> {
  await running.waitForOutput(/port: \d+/);
  return (await fetch(`http://127.0.0.1:${/port: (\d+)/.exec(running.stdout)?.[1]}`)).status;
}

/** Sends an edit to the room `lobby` of a sample that prints its URL or its `server.address()`. */
export async function statusOfEdit(running: RunningProcess): Promise<number> {
  const port = /(?:port: |127\.0\.0\.1:)(\d+)\s/;
  await running.waitForOutput(port);
  const url = `http://127.0.0.1:${port.exec(running.stdout)?.[1]}/lobby`;
  return (await fetch(url, { method: "POST", body: "hello" })).status;
}
