import { constants } from "node:os";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { enclosingShell } from "../../src/cli/enclosing-shell.ts";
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

test.each([
  ["outside", () => new Interrupt()],
  ["inside", () => enclosingShell.run({} as never, () => new Interrupt())],
])("Interrupt counts repeats of a signal within 500 ms as one, %s the shell", (_, create) => {
  using clock = vi.spyOn(performance, "now");
  using kill = vi.spyOn(process, "exit").mockReturnValue(undefined as never);
  const interrupt = create();
  using _guard = interrupt.guardChild(false, kill);
  const kills = [0, 1, 499, 500].map((nowMs) => {
    clock.mockReturnValue(nowMs);
    process.emit("SIGINT", "SIGINT");
    return kill.mock.calls.length;
  });
  interrupt.close();
  expect(kills).toEqual([0, 0, 0, 1]);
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
