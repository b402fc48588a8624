import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { SimulationError, simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { fenced, sell, unfenced } from "../src/box-office.ts";
import { evening } from "../src/evening.ts";

test.each([["unfenced", unfenced] as const, ["fenced", fenced] as const])(
  "sell() with %s writes passes an ordinary concurrency test",
  async (_, write) => {
    await using server = await EmbeddedServer.start();
    await using client = await connect(server.connectString);
    const seats = await Promise.all(Array.from({ length: 3 }, (_each, index) => sell(client, `c${index}`, write, 10)));
    expect(new Set(seats).size).toBe(3);
  },
);

/** Both simulations use the same seeds, so the fenced writes meet the faults that break the unfenced ones. */
const runs = 5;

test("the simulation finds a seat that is sold twice without fencing", async ({ signal }) => {
  const found = simulate({ runs, signal }, (world) => evening(world, unfenced));
  await expect(found).rejects.toThrow(SimulationError);
  await expect(found).rejects.toThrow(/seat \d+ was sold to/);
}, 300_000);

test(
  "the simulation finds no seat that is sold twice with fencing",
  ({ signal }) => simulate({ runs, signal }, (world) => evening(world, fenced)),
  300_000,
);
