import { connect, type Lease, wireDriver } from "@quorate/core";
import { Semaphore } from "@quorate/lock";
import { simulate, type World } from "@quorate/testing/simulation";
import { expect, it } from "vitest";
import { sleep } from "../../support/sleep.ts";
import { distantTransport } from "../support/distant-transport.ts";
import { runs } from "../support/runs.ts";

type Take = (semaphore: Semaphore) => Promise<Lease | undefined>;

/** Makes 40 calls a second, which need 8 of 20 permits. Counts the grants in the fifth second after a burst. */
async function rateAfterBurst(world: World, take: Take): Promise<number> {
  const { connectString } = world.ensemble({ members: 1 });
  const open = async (): Promise<Semaphore> => {
    const client = await connect(connectString, { driver: wireDriver({ transport: distantTransport(20) }) });
    return new Semaphore(client, "/limit", { limit: 20 });
  };
  const semaphores = await Promise.all([open(), open(), open()]);
  const burstAt = world.now + 1_000;
  let grants = 0;
  const call = async (atMs: number, index: number): Promise<void> => {
    await sleep(atMs);
    await using lease = await take(semaphores[index % semaphores.length] as Semaphore);
    if (lease === undefined) return;
    if (Math.floor((world.now - burstAt) / 1_000) === 4) grants++;
    await sleep(200);
  };
  const steady = Array.from({ length: 240 }, (_, index) => index * 25);
  await Promise.all([...steady, ...Array.from({ length: 25 }, () => 1_000)].map(call));
  return grants;
}

it("acquire() serves the whole load again after a burst", () =>
  simulate(runs(1), async (world) => {
    expect(await rateAfterBurst(world, (semaphore) => semaphore.acquire())).toBeGreaterThanOrEqual(38);
  }));

it("tryAcquire() followed by acquire() serves the whole load again after a burst", () =>
  simulate(runs(1), async (world) => {
    const take: Take = async (semaphore) =>
      (await semaphore.tryAcquire()) ?? semaphore.acquire({ timeoutMs: 1_000 }).catch(() => undefined);
    expect(await rateAfterBurst(world, take)).toBeGreaterThanOrEqual(38);
  }));
