import { connect, wireDriver } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { sleep } from "../../support/sleep.ts";
import { runs } from "../support/runs.ts";

test("a client whose 100 candidates lead in turn in each of two elections lists the elections a few times", () =>
  simulate(runs(1), async (world) => {
    let listings = 0;
    const driver = wireDriver();
    const open: typeof driver.open = (options, events) => {
      const session = driver.open(options, events);
      const request = session.request.bind(session);
      session.request = (operation) => {
        if (operation.op === "getChildren2") listings++;
        return request(operation);
      };
      return session;
    };
    const { connectString } = world.ensemble({ members: 1 });
    const client = await connect(connectString, { driver: Object.create(driver, { open: { value: open } }) });
    const joined = sleep(10_000);
    const terms: Promise<unknown>[] = [];
    for (let count = 0; count < 100; count++) {
      for (const path of ["/a", "/b"]) terms.push(new LeaderLatch(client, path).run(() => joined));
      await sleep(50);
    }
    listings = 0;
    await Promise.all(terms);
    expect(listings).toBeLessThanOrEqual(4);
  }));
