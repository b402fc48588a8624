import type { Output } from "../../cli/output.ts";
import { isLive, LiveRows } from "../../cli/progress.ts";
import { isoTime, wallClockMs } from "../../cli/time.ts";
import type { DemoWorker } from "./worker-pool.ts";

const redrawMs = 100;

type DisplayOutput = Pick<Output, "colors" | "event" | "isJson" | "isTerminal">;

/** Prints a line for each event and, on a terminal, a live table of the workers below those lines. */
export class Display {
  readonly #out: DisplayOutput;
  readonly #workers: () => readonly DemoWorker[];
  readonly #startedAt = performance.now();
  readonly #timer: NodeJS.Timeout | undefined;
  /** Drawn below the event lines. */
  readonly #table = new LiveRows();

  constructor(out: DisplayOutput, workers: () => readonly DemoWorker[]) {
    this.#out = out;
    this.#workers = workers;
    if (isLive(out)) this.#timer = setInterval(() => this.#draw(), redrawMs);
  }

  /** Prints the heading of the next step. */
  heading(title: string): void {
    this.#add("scene", title, this.#out.colors.bold(title));
  }

  log(text: string): void {
    const seconds = ((performance.now() - this.#startedAt) / 1000).toFixed(1).padStart(5);
    this.#add("event", text, `${this.#out.colors.dim(`${seconds} s`)}  ${text}`);
  }

  /** Stops redrawing, and leaves the final table on the terminal. */
  close(): void {
    clearInterval(this.#timer);
    if (isLive(this.#out)) this.#draw();
  }

  #add(type: "scene" | "event", text: string, line: string): void {
    if (isLive(this.#out)) this.#draw(`${line}\n`);
    else this.#out.event({ time: isoTime(wallClockMs()), type, text }, line);
  }

  #draw(permanent = ""): void {
    this.#table.show(["", ...this.#rows()], permanent);
  }

  #rows(): string[] {
    const { bold, dim, green, yellow, red, cyan } = this.#out.colors;
    const columns = (...cells: readonly [string, string, string, string]): string[] =>
      // Fencing tokens from real servers have ten or more digits.
      cells.map((cell, index) => cell.padEnd([9, 9, 28, 8][index] ?? 0));
    const head = bold(`${columns("PROCESS", "PID", "LOCK", "LEADER").join("")}CONFIG`);
    const rows = this.#workers().map(({ name, pid, end, lock, token, leads, greeting }) => {
      const holds = lock === "holds";
      const state = holds ? `holds, token ${token}` : lock;
      const [who, id, lockCell = "", lead = ""] = columns(name, String(pid), state, leads ? "leads" : "");
      if (end !== undefined) return (end === "killed" ? red : dim)(`${who}${id}${end}`);
      return `${who}${id}${(holds ? green : yellow)(lockCell)}${cyan(lead)}${greeting}`;
    });
    return [head, ...rows];
  }
}
