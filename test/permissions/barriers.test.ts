import { openAcl } from "@quorate/core";
import { AtomicCounter, Barrier, CountDownLatch, DoubleBarrier, Queue, SharedValue } from "@quorate/sync";
import { expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { identities } from "./support/identities.ts";

const scene = identities();

test("Barrier.wait() blocks and then resolves without read permission on the barrier", async () => {
  const { alice, bob, path } = scene;
  const at = `${path}/barrier`;
  await new Barrier(alice, at).set();
  const barrier = new Barrier(bob, at);
  expect(await barrier.isSet()).toBe(true);
  let isThrough = false;
  const waiting = barrier.wait().then(() => {
    isThrough = true;
  });
  await expect(barrier.wait({ timeoutMs: 50 })).rejects.toMatchObject({ code: "TIMEOUT" });
  expect(isThrough).toBe(false);
  await new Barrier(alice, at).remove();
  await waiting;
  expect(await barrier.isSet()).toBe(false);
});

test("members with different identities enter and leave a DoubleBarrier repeatedly", async () => {
  const { alice, bob, path } = scene;
  const members = [alice, bob, await scene.as("carol")].map(
    (client, index) => new DoubleBarrier(client, path, { members: 3, id: `member ${index}` }),
  );
  for (let round = 0; round < 2; round++) {
    await Promise.all(members.map((member) => member.enter()));
    const endings = await Promise.all(members.map((member) => member.leave()));
    expect(endings.map(({ members: count, lost }) => [count, lost])).toEqual(members.map(() => [3, []]));
    expect(await scene.open.children(path)).toEqual([]);
  }
});

test("a latch, a counter and a value can be shared with an open ACL, and reject with NO_AUTH without it", async () => {
  const { alice, bob, path } = scene;
  const latch = `${path}/latch`;
  const options = { count: 2, acl: openAcl };
  const waiting = new CountDownLatch(alice, latch, options).wait();
  await eventually(async () => (await bob.exists(latch)) !== undefined);
  for (const client of [alice, bob]) await new CountDownLatch(client, latch, options).countDown();
  await waiting;

  const counter = `${path}/counter`;
  await new AtomicCounter(alice, counter, { acl: openAcl }).increment();
  expect(await new AtomicCounter(bob, counter).increment()).toMatchObject({ after: 2n });

  const value = `${path}/value`;
  await new SharedValue(alice, value, { acl: openAcl }).set("a");
  expect(await new SharedValue(bob, value).get()).toMatchObject({ value: "a" });

  await new SharedValue(alice, `${path}/own`).set("a");
  await expect(new SharedValue(bob, `${path}/own`).get()).rejects.toMatchObject({ code: "NO_AUTH" });
  await expect(new CountDownLatch(bob, `${path}/own`, { count: 1 }).wait()).rejects.toMatchObject({ code: "NO_AUTH" });
});

test("a queue can be shared with an open ACL, and take() rejects with NO_AUTH without it", async () => {
  const { alice, bob, path } = scene;
  const at = `${path}/queue`;
  const taking = new Queue(bob, at, { acl: openAcl }).take();
  await new Queue(alice, at, { acl: openAcl }).put("a");
  const item = await taking;
  expect(item.value).toBe("a");
  await item.ack();
  await new Queue(alice, at).put("closed");
  await expect(new Queue(bob, at).take()).rejects.toMatchObject({ code: "NO_AUTH" });
});
