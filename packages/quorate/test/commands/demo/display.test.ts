import { createColors } from "picocolors";
import { afterEach, expect, test, vi } from "vitest";
import { Display } from "../../../src/commands/demo/display.ts";
import type { DemoWorker } from "../../../src/commands/demo/worker-pool.ts";
import { Terminal } from "../../support/terminal.ts";

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

const anna: DemoWorker = {
  name: "anna",
  pid: 101,
  lock: "holds",
  token: "4294967301",
  leads: true,
  greeting: "hello",
  end: undefined,
};

test.each([80, 40])(
  "the demo keeps its event lines and redraws one table below them on a terminal of %i columns",
  (columns) => {
    vi.useFakeTimers();
    const terminal = new Terminal(columns);
    const boris: DemoWorker = { ...anna, name: "boris", pid: 102, lock: "waits", leads: false };
    const event = vi.fn();
    const out = { isTerminal: true, isJson: false, colors: createColors(true), event };
    const display = new Display(out, () => [anna, boris]);
    display.heading("One lock");
    vi.advanceTimersByTime(1000);
    display.log("a line that is longer than the narrower of the two terminals is wide");
    boris.end = "killed";
    vi.advanceTimersByTime(1000);
    display.close();
    expect(vi.getTimerCount()).toBe(0);
    const logged = "  1.0 s  a line that is longer than the narrower of the two terminals is wide";
    expect(terminal.lines).toEqual([
      "One lock",
      ...(columns === 80 ? [logged] : [logged.slice(0, 39), logged.slice(40)]),
      "",
      ...[
        "PROCESS  PID      LOCK                        LEADER  CONFIG",
        "anna     101      holds, token 4294967301     leads   hello",
        "boris    102      killed",
      ].map((row) => row.slice(0, columns - 1).trimEnd()),
      "",
    ]);
    expect(event).not.toHaveBeenCalled();
  },
);
