import { type Client, connect } from "@quorate/core";
import { Barrier, CountDownLatch } from "@quorate/sync";
import { expect, test } from "vitest";
import { type FaultFixture, useFaultFixture } from "../../faults/support/fault-fixture.ts";
import { withoutQuorum } from "../../faults/support/without-quorum.ts";
import { eventually } from "../../support/eventually.ts";

let fixture: FaultFixture;
let client: Client;
let observer: Client;
let path: string;

useFaultFixture("sync-barrier", (arranged) => {
  fixture = arranged;
  ({ client, observer, path } = arranged);
});

test("Barrier.wait() and CountDownLatch.wait() keep waiting after session expiry", async () => {
  const barrier = new Barrier(observer, `${path}-barrier`);
  const latch = new CountDownLatch(observer, path, { count: 1 });
  await barrier.set();
  await latch.count();
  let passed = 0;
  const waiting = [
    new Barrier(client, `${path}-barrier`).wait(),
    new CountDownLatch(client, path, { count: 1 }).wait(),
  ].map((wait) => wait.then(() => passed++));
  const { id } = client.session;
  await fixture.expire();
  await eventually(() => client.state === "connected" && client.session.id !== id);
  expect(passed).toBe(0);
  await barrier.remove();
  await latch.countDown();
  await Promise.all(waiting);
});

test("Barrier.wait() and CountDownLatch.wait() keep waiting through a loss of quorum", async () => {
  const patient = await connect(fixture.ensemble.connectString, { sessionTimeoutMs: 30_000 });
  try {
    const latch = new CountDownLatch(patient, `${path}-latch`, { count: 1 });
    const barrier = new Barrier(patient, `${path}-barrier`);
    await barrier.set();
    await latch.count();
    let passed = 0;
    const waiting = [latch.wait(), barrier.wait()].map((wait) => wait.then(() => passed++));
    await withoutQuorum(fixture.ensemble, async () => {
      await eventually(() => patient.state !== "connected");
      expect(passed).toBe(0);
    });
    await patient.whenConnected();
    expect(passed).toBe(0);
    await Promise.all([new Barrier(observer, barrier.path).remove(), latch.countDown()]);
    await Promise.all(waiting);
  } finally {
    await patient.close();
  }
});
