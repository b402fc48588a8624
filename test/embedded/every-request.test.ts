import { type Client, connect, wireDriver } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { describe, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { type Fault, isLoss, type Scenario, type Scene, scenarios } from "./support/scenarios.ts";

/**
 * Runs each scenario once for every request that it sends. That request is lost, or its response is lost, or the
 * session expires with it. No ephemeral znode or watch may remain on the server afterwards.
 */

/** Connects through the server's in-memory transport. */
function open(server: EmbeddedServer): Promise<Client> {
  return connect(server.connectString, { driver: wireDriver({ transport: server.transport }) });
}

/**
 * Runs the scenario with a fault after `skip` requests.
 *
 * @returns false if the scenario sends too few requests to reach the fault
 */
async function runWithFault(server: EmbeddedServer, scenario: Scenario, fault: Fault, skip: number): Promise<boolean> {
  const [client, other] = [await open(server), await open(server)];
  const { path } = await other.create(`/${fault}-${skip}`);
  const scene: Scene = { client, other, path };
  try {
    await scenario.prepare?.(scene);
    const { id } = client.session;
    // The count includes other sessions' requests, for which the same guarantee holds.
    const drop = server.failNext({ when: fault === "before" ? "before" : "after", skip });
    const injected = drop.settled.then((ending) => {
      if (ending === "dropped" && fault === "expired" && server.leaks().sessions.includes(id)) server.expireSession(id);
    });
    await scenario.run(scene).catch((error: unknown) => {
      if (fault !== "expired" || !isLoss(error)) throw error;
    });
    const wasInjected = drop.state === "dropped";
    drop.cancel();
    await injected;
    await eventually(() => {
      const { ephemerals, watches } = server.leaks();
      expect({ ephemerals: ephemerals.filter(({ sessionId }) => sessionId !== other.session.id), watches }).toEqual({
        ephemerals: [],
        watches: [],
      });
      return true;
    });
    return wasInjected;
  } finally {
    await client.close();
    await other.close();
  }
}

// Concurrent, because each test spends most of its time waiting for a reconnect.
describe.concurrent.each(["before", "after", "expired"] as const)(
  "with the fault %s at each request in turn",
  (fault) => {
    test.each(scenarios.filter(({ excludes }) => excludes !== fault))(
      "$name leaves no ephemeral znode or watch",
      async (scenario) => {
        await using server = await EmbeddedServer.start({ listen: false });
        let requests = 0;
        while (await runWithFault(server, scenario, fault, requests)) requests++;
        expect(requests).toBeGreaterThan(2);
      },
    );
  },
);
