import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { connect } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { expect, inject, onTestFinished, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { ownPath } from "../support/servers/own-path.ts";
import { sleep } from "../support/sleep.ts";
import { quorateJson } from "./support/quorate.ts";

/** Registers an HTTP server that responds with its id. */
async function serve(registry: ServiceRegistry, id: string) {
  const server = createServer((_, response) => response.end(id)).listen(0, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  return registry.register({ name: "orders", id, address: "127.0.0.1", port: (server.address() as AddressInfo).port });
}

test("services --drain stops the calls to an instance that updates its payload, and no call fails", async () => {
  const { connectString } = inject("zookeeper");
  await using provider = await connect(connectString, { sessionTimeoutMs: 40_000 });
  await using caller = await connect(connectString, { sessionTimeoutMs: 40_000 });
  const basePath = await ownPath(provider);
  await using providers = new ServiceRegistry(provider, { basePath });
  await using callers = new ServiceRegistry(caller, { basePath });
  const [busy] = await Promise.all([serve(providers, "busy"), serve(providers, "other")]);
  const service = await callers.discover("orders");
  await service.waitFor({ atLeast: 2 });

  let isDone = false;
  let updates = 0;
  /** The responses to the calls that have started since the callers saw the last change. */
  let responses: string[] = [];
  const repeat = async (step: () => Promise<unknown>): Promise<void> => {
    while (!isDone) await step().then(() => sleep(10));
  };
  const request = async (into = responses): Promise<number> =>
    into.push(await service.run(async ({ port }) => (await fetch(`http://127.0.0.1:${port}`)).text()));

  const respondersAfter = async (flag: string): Promise<Set<string>> => {
    await quorateJson(["services", "orders", flag, "busy", "--base", basePath], { connect: connectString });
    await eventually(() => service.instances.find(({ id }) => id === "busy")?.enabled === (flag === "--enable"));
    responses = [];
    const updatesBefore = updates;
    await eventually(() => responses.length >= 100 && updates >= updatesBefore + 10);
    return new Set(responses);
  };
  const operate = async (): Promise<void> => {
    expect(await respondersAfter("--drain")).toEqual(new Set(["other"]));
    expect(await respondersAfter("--enable")).toEqual(new Set(["busy", "other"]));
  };
  await Promise.all([
    operate().finally(() => (isDone = true)),
    repeat(() => busy.update({ payload: { updates: updates++ } })),
    ...[1, 2, 3].map(() => repeat(request)),
  ]);
});
