import { type Client, connect } from "@quorate/core";
import { type SimulatedEnsemble, type SimulatedProcess, simulate, type World } from "@quorate/testing/simulation";
import { expect, it } from "vitest";
import { testLogger } from "../../../test/support/logger.ts";
import { readSchedule, Schedule, type ScheduledRun, type ScheduleOptions } from "../src/index.ts";

export const path = "/schedules/report";
export const statePath = `${path}/state`;
export const minuteMs = 60_000;
export const dayMs = 86_400_000;

/**
 * Processes and one server in virtual time. Times are in seconds since the midnight just before the simulation starts.
 */
export class Cluster {
  readonly world: World;
  readonly zookeeper: SimulatedEnsemble;
  readonly runs: { readonly at: number; readonly lateMs: number }[] = [];
  readonly warnings: string[] = [];
  readonly #startedAt = Date.now();
  readonly #epoch = this.#startedAt - (this.#startedAt % dayMs);

  constructor(world: World) {
    this.world = world;
    this.zookeeper = world.ensemble({ members: 1 });
  }

  get times(): number[] {
    return this.runs.map(({ at }) => at);
  }

  /** The warnings of the schedule, without those of the client. */
  get scheduleWarnings(): string[] {
    return this.warnings.filter((warning) => warning.includes(path));
  }

  at(seconds: number, action: () => void): void {
    this.world.at(this.#epoch + seconds * 1000 - this.#startedAt, action);
  }

  iso(seconds: number): string {
    return new Date(this.#epoch + seconds * 1000).toISOString();
  }

  connect(): Promise<Client> {
    const logger = testLogger({ warn: (message: string) => void this.warnings.push(message) });
    return connect(this.zookeeper.connectString, { logger, sessionTimeoutMs: 20_000 });
  }

  start(name: string, options: ScheduleOptions, work: (run: ScheduledRun) => unknown = () => {}): SimulatedProcess {
    return this.world.process(name, async () => {
      await new Schedule(await this.connect(), path, options).run((run) => {
        const atMs = run.at.getTime() - this.#epoch;
        this.runs.push({ at: atMs / 1000, lateMs: this.#startedAt + this.world.now - run.at.getTime() });
        return work(run);
      });
    });
  }

  async operate<T>(action: (client: Client) => Promise<T>): Promise<T> {
    const results: T[] = [];
    this.world.process("operator", async () => {
      await using client = await this.connect();
      results.push(await action(client));
    });
    while (results.length === 0) await this.world.run("100ms");
    return results[0] as T;
  }

  async outcomes(): Promise<string[]> {
    const { history = [] } = (await this.operate((client) => readSchedule(client, path))) ?? {};
    return history.toReversed().map(({ outcome }) => outcome);
  }

  expectWarning(part: string): void {
    expect(this.warnings).toContainEqual(expect.stringContaining(part));
  }
}

export function scenario(title: string, play: (cluster: Cluster, world: World) => Promise<void>): void {
  it(title, () => simulate({ runs: 1 }, (world) => play(new Cluster(world), world)));
}

export function range(from: number, to: number, step: number): number[] {
  return Array.from({ length: (to - from) / step + 1 }, (_, index) => from + index * step);
}
