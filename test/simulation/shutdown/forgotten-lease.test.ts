/** A process keeps a lease from `acquire()` for its whole life, and a timer starts jobs under another lock. */
import { describe, expect, test } from "vitest";
import { expectShutdown, type Service } from "./service.ts";

/** Starts a job of 4 s every 5 s. The shutdown begins 1 s into a job. */
async function start(service: Service): Promise<{ release(): Promise<unknown> }> {
  const lease = await service.mutex("/singleton").acquire();
  service.every(5_000, () => service.mutex("/job").run(service.section(4_000)));
  return lease;
}

const afterMs = 61_000;
const finishedBefore = 11;
const finishes = (jobs: number) => (service: Service) => expect(service.finishedSections).toBe(finishedBefore + jobs);
const namesLease = /still held: .*lock \/singleton/;

describe("with a timer's jobs and a lease from acquire(), shutdown()", () => {
  test("lets further jobs start, and cuts the last one, if the lease is never released", () =>
    expectShutdown({ start, afterMs, maxMs: 27_200, warns: namesLease, faults: ["cut"], check: finishes(5) }));

  test("cuts no job, but waits for the lease, if the program only stops the timer", () =>
    expectShutdown({ start, afterMs, stopsLoops: true, maxMs: 27_200, warns: namesLease, check: finishes(1) }));

  test("ends with the running job if the program stops the timer and releases the lease", () =>
    expectShutdown({
      start: async (service) => {
        const lease = await start(service);
        setTimeout(() => service.spawn(lease.release()), afterMs - 1);
      },
      afterMs,
      stopsLoops: true,
      maxMs: 3_200,
      check: finishes(1),
    }));
});
