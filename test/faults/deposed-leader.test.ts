import { connect } from "@quorate/core";
import { AtomicCounter } from "@quorate/sync";
import { expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { idOf } from "./support/server-view.ts";

// test/simulation/found/read-at-a-deposed-leader.test.ts has the other recipes.
test("AtomicCounter.get() returns no stale value from a leader that was paused during an election", async () => {
  await using ensemble = await startEnsemble({ config: { maxSessionTimeout: 60_000 } });
  const old = await idOf(ensemble, "leader");
  const others = ensemble.members.filter(({ id }) => id !== old).map(({ connectString }) => connectString);
  const patient = { connectTimeoutMs: 60_000, operationTimeoutMs: 60_000 };
  await using reader = await connect(ensemble.member(old).connectString, { ...patient, sessionTimeoutMs: 60_000 });
  const counter = new AtomicCounter(reader, "/counter");
  expect(await counter.get()).toBe(0n);

  await ensemble.pause(old);
  await using writer = await connect(others.join(), patient);
  await eventually(() => new AtomicCounter(writer, "/counter").set(1));

  const [count] = await Promise.all([counter.get(), ensemble.resume(old)]);
  expect(count).toBe(1n);
});
