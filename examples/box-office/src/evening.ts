import { setTimeout as sleep } from "node:timers/promises";
import { connect, QuorateError } from "@quorate/core";
import type { World } from "@quorate/testing/simulation";
import { sell, type Write } from "./box-office.ts";

/** Three box offices sell seats for five minutes, while servers, networks and box offices fail. */
export async function evening(world: World, write: Write): Promise<void> {
  const zookeeper = world.ensemble();
  const sold = new Map<number, string>();
  for (const name of ["north", "south", "east"]) {
    world.process(name, async () => {
      const client = await connect(zookeeper.connectString, { sessionTimeoutMs: 4_000, connectTimeoutMs: 60_000 });
      for (let number = 1; ; number++) {
        const customer = `${name} ${Math.round(world.now)}`;
        // On an error the customer gets no seat: the sale failed, or its outcome is unknown.
        const seat = await sell(client, customer, write).catch((error: unknown) => {
          if (!(error instanceof QuorateError)) throw error;
          return undefined;
        });
        const other = seat === undefined ? undefined : sold.get(seat);
        if (other !== undefined) throw new Error(`seat ${seat} was sold to ${other}, and to ${customer}`);
        if (seat !== undefined) sold.set(seat, customer);
        await sleep(200);
      }
    });
  }
  world.faults();
  await world.run("5m");
}
