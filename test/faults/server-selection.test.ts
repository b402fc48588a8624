import { connect } from "@quorate/core";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { faultFree, startEnsemble } from "../support/servers/ensembles.ts";
import { statesOf } from "./support/recorders.ts";
import { Routes } from "./support/routes.ts";
import { liveSessions, memberOf } from "./support/server-view.ts";

let ensemble: ZooKeeperEnsemble;
let routes: Routes;

beforeAll(async () => {
  ensemble = await startEnsemble({ ...faultFree, config: { maxSessionTimeout: 60_000 } });
});

beforeEach(async () => {
  routes = await Routes.open(ensemble);
});

afterEach(async () => {
  await routes.close();
});

afterAll(async () => {
  await ensemble?.close();
});

/** The number of connections that are open through the routes. */
function open(): number {
  return [...routes.proxies.values()].reduce((sum, proxy) => sum + proxy.stats().liveConnections, 0);
}

test.each([1, 2, 3])("the session fails over to member %i when the other two are unresponsive", async (id) => {
  await using client = await connect(routes.connectString);
  const states = statesOf(client);
  const session = client.session.id;
  await client.create(`/silent-${id}`, "", { mode: "ephemeral" });
  for (const [other, proxy] of routes.proxies) if (other !== id) proxy.mode = "blackhole";
  // If the client is connected to this member, it now tries the others first.
  routes.to(id).cut();
  expect((await client.exists(`/silent-${id}`, { timeoutMs: 60_000 }))?.ephemeralOwner).toBe(session);
  expect(await memberOf(ensemble, client)).toBe(id);
  expect(states).not.toContain("lost");
  // A blackholed proxy does not notice that the client has disconnected.
  routes.mode = "pass";
  await eventually(() => open() === 1);
});

test("connect() races slow servers, keeps one session and closes the others", async () => {
  const before = await liveSessions(ensemble);
  // Longer than one server's turn, so that the client requests a session from the next one concurrently.
  for (const proxy of routes.proxies.values()) proxy.delayMs = 700;
  const client = await connect(routes.connectString, { sessionTimeoutMs: 60_000, connectTimeoutMs: 60_000 });
  await eventually(async () => {
    const news = [...(await liveSessions(ensemble))].filter((id) => !before.has(id));
    return news.length === 1 && news[0] === BigInt.asUintN(64, client.session.id);
  });
  await eventually(() => open() === 1);
  for (const proxy of routes.proxies.values()) proxy.delayMs = 0;
  await client.close();
  await eventually(async () => [...(await liveSessions(ensemble))].every((id) => before.has(id)));
  await eventually(() => open() === 0);
});
