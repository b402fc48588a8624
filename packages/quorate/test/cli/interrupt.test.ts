import { constants } from "node:os";
import { afterEach, beforeEach, expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { skipWithout } from "../../../../test/support/platform.ts";
import { Interrupt } from "../../src/cli/interrupt.ts";

const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
let arrived: string[];

/** Also prevents the signal from killing this process if the listeners under test are missing. */
const onArrival = (name: string): void => void arrived.push(name);

beforeEach(() => {
  arrived = [];
  for (const name of signals) process.on(name, onArrival);
});

afterEach(() => {
  for (const name of signals) process.off(name, onArrival);
});

test.each(signals)("Interrupt aborts on %s with status 128 plus the signal number", async (name) => {
  skipWithout("POSIX signals");
  const interrupt = new Interrupt();
  try {
    expect(interrupt.signal.aborted).toBe(false);
    expect(interrupt.status).toBeUndefined();
    process.kill(process.pid, name);
    await eventually(() => arrived.includes(name));
    expect(interrupt.signal.aborted).toBe(true);
    expect(interrupt.signal.reason).toMatchObject({ message: `interrupted: ${name}` });
    expect(interrupt).toMatchObject({ status: 128 + constants.signals[name], received: name });
  } finally {
    interrupt.close();
  }
});

test("Interrupt ignores signals after close()", async () => {
  skipWithout("POSIX signals");
  const interrupt = new Interrupt();
  interrupt.close();
  process.kill(process.pid, "SIGHUP");
  await eventually(() => arrived.includes("SIGHUP"));
  expect(interrupt.signal.aborted).toBe(false);
  for (const name of signals) expect(process.listeners(name)).toEqual([onArrival]);
});
