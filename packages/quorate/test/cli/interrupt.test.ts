import { constants } from "node:os";
import { afterEach, beforeEach, expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { Interrupt } from "../../src/cli/interrupt.ts";

const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
let arrived: string[];

/** Also keeps a signal from ending this process, whatever becomes of the listeners under test. */
const onArrival = (name: string): void => void arrived.push(name);

beforeEach(() => {
  arrived = [];
  for (const name of signals) process.on(name, onArrival);
});

afterEach(() => {
  for (const name of signals) process.off(name, onArrival);
});

test.each(signals)("%s aborts, with the status that shells know it by", async (name) => {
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

test("a closed one leaves signals to others", async () => {
  const interrupt = new Interrupt();
  interrupt.close();
  process.kill(process.pid, "SIGHUP");
  await eventually(() => arrived.includes("SIGHUP"));
  expect(interrupt.signal.aborted).toBe(false);
  for (const name of signals) expect(process.listeners(name)).toEqual([onArrival]);
});
