import { createColors } from "picocolors";
import { afterEach, expect, test, vi } from "vitest";
import { Stage } from "../../../src/commands/demo/display.ts";
import type { Player } from "../../../src/commands/demo/worker-pool.ts";
import { Terminal } from "../../support/terminal.ts";

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

const anna: Player = {
  name: "anna",
  pid: 101,
  isUp: true,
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
    const boris: Player = { ...anna, name: "boris", pid: 102, lock: "waits", leads: false };
    const event = vi.fn();
    const out = { isTerminal: true, isJson: false, colors: createColors(true), event };
    const stage = new Stage(out, () => [anna, boris]);
    stage.scene("One lock");
    vi.advanceTimersByTime(1000);
    stage.say("a line that is longer than the narrower of the two terminals is wide");
    boris.end = "killed";
    vi.advanceTimersByTime(1000);
    stage.close();
    expect(vi.getTimerCount()).toBe(0);
    const told = "  1.0 s  a line that is longer than the narrower of the two terminals is wide";
    expect(terminal.lines).toEqual([
      "One lock",
      ...(columns === 80 ? [told] : [told.slice(0, 39), told.slice(40)]),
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
