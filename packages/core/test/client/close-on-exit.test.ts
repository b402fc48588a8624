import { expect, onTestFinished, test, vi } from "vitest";
import { FakeDriver } from "../../../../test/support/fake/fake-driver.ts";
import type { Client } from "../../src/client/client.ts";
import { connect } from "../../src/client/connect.ts";
import type { Driver } from "../../src/driver/driver.ts";
import { beforeClose } from "../../src/recipe/before-close.ts";
import { realTimers } from "../../src/time/timers.ts";
import { exitStreamsOf, netTransport } from "../../src/transport/net-transport.ts";

/** Opens a client on a fake driver whose session runs `steps` at the exit. */
async function open(steps: () => Iterator<void> = function* () {}): Promise<Client> {
  const fake = new FakeDriver();
  const driver: Driver = {
    name: fake.name,
    capabilities: fake.capabilities,
    open(options, events) {
      const server = { host: "zk", port: 2181 };
      queueMicrotask(() =>
        events.connected({
          sessionId: 1n,
          negotiatedTimeoutMs: 600_000,
          safeTimeoutMs: 600_000,
          server,
          readOnly: false,
        }),
      );
      const acknowledgedAt = performance.now();
      return Object.assign(fake.open(options, events), { closeAtExit: steps, acknowledgedAt });
    },
  };
  const client = await connect("zk", { driver, closeOnExit: true });
  onTestFinished(() => client.close());
  return client;
}

/** Returns a function that calls the `exit` listeners that were added since this call. */
function exitFromNow(): () => void {
  const before = process.listeners("exit");
  return () => {
    for (const listener of process.listeners("exit")) if (!before.includes(listener)) listener(1);
  };
}

test("clients with closeOnExit share one exit listener, which the last close() removes", async () => {
  const before = process.listenerCount("exit");
  const [first, second] = [await open(), await open()];
  expect(process.listenerCount("exit")).toBe(before + 1);
  await first.close();
  expect(process.listenerCount("exit")).toBe(before + 1);
  await second.close();
  expect(process.listenerCount("exit")).toBe(before);
});

test("the last close() restores process.emit and removes the newListener listener", async () => {
  const hooks = (): unknown[] => [Reflect.get(process, "emit"), process.listenerCount("newListener")];
  const before = hooks();
  const client = await open();
  expect(hooks()).not.toEqual(before);
  await client.close();
  expect(hooks()).toEqual(before);
});

test("an exit ends the sessions of all clients before it closes one, and calls no beforeClose() listener", async () => {
  const exit = exitFromNow();
  const seen: boolean[][] = [];
  // oxlint-disable-next-line require-yield -- the close completes in its first step
  function* steps(): Iterator<void> {
    seen.push(clients.map(({ session }) => session.signal.aborted));
    throw new Error("a faulty driver");
  }
  const clients = [await open(steps), await open(steps)];
  const cleanUp = vi.fn();
  for (const { session } of clients) beforeClose(session, cleanUp);
  exit();
  expect(seen).toEqual([
    [true, true],
    [true, true],
  ]);
  expect(cleanUp).not.toHaveBeenCalled();
});

test("an exit waits at most 500 ms for all clients together if no server responds", async () => {
  const exit = exitFromNow();
  for (let count = 0; count < 3; count++) await open(() => ({ next: () => ({ done: false, value: undefined }) }));
  let waitedMs = 0;
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(realTimers.performance, "now").mockImplementation(() => waitedMs);
  vi.spyOn(Atomics, "wait").mockImplementation((_array, _index, _value, timeoutMs = Number.POSITIVE_INFINITY) => {
    waitedMs += timeoutMs;
    return "timed-out";
  });
  exit();
  expect(waitedMs).toBeGreaterThan(0);
  expect(waitedMs).toBeLessThanOrEqual(500);
});

test("an exit opens no socket for a transport with its own streams", () => {
  expect(exitStreamsOf({ ...netTransport, connect: vi.fn() })).toBeUndefined();
});
