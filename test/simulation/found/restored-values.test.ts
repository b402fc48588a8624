import { connect } from "@quorate/core";
import { AtomicCounter, SharedValue } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";

const patient = { sessionTimeoutMs: 30_000 };

describe.each([
  { version: "3.9.4", elections: 0 },
  { version: "3.9.4", elections: 2 },
  { version: "3.5.10", elections: 0 },
  { version: "3.5.10", elections: 2 },
])("after a restore on $version with $elections elections since the backup", ({ version, elections }) => {
  test("SharedValue.watch() yields the restored value, and a counter continues from it", () =>
    simulate({ runs: 3 }, async (world) => {
      const ensemble = world.ensemble({ version });
      const client = await connect(ensemble.connectString, patient);
      const value = new SharedValue<string>(client, "/value");
      const counter = new AtomicCounter(client, "/counter");
      await value.set("old");
      await counter.set(10);
      const snapshot = ensemble.snapshot();
      for (let count = 0; count < elections; count++) {
        for (const id of [1, 2, 3]) ensemble.restart(id);
        await world.run("5s");
      }
      await value.set("new");
      await counter.set(20);
      let latest: string | undefined;
      void (async () => {
        for await (const state of value.watch()) latest = state.value;
      })();
      await world.run("1s");
      expect(latest).toBe("new");

      ensemble.restore(snapshot);
      await world.run("2m");
      expect(latest).toBe("old");
      expect((await counter.increment()).after).toBe(11n);
    }));
});
