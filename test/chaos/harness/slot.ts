import { join } from "node:path";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { Routes } from "../../faults/support/routes.ts";
import { eventually } from "../../support/eventually.ts";
import type { Settings } from "../worker/settings.ts";
import { ContenderProcess } from "./contender-process.ts";

type Common = Omit<Settings, "name" | "connectString" | "witnessConnectString" | "logFile">;

/** One contender across restarts. A killed process is replaced by a new one that uses the same proxies. */
export class Slot {
  readonly routes: Routes;
  /** All of its processes. The current one is last. */
  readonly lives: ContenderProcess[] = [];
  readonly #base: string;
  readonly #common: Common;
  readonly #witnessConnectString: string;
  readonly #directory: string;
  /** Whether a fault is in progress on this contender. */
  isBusy = false;

  private constructor(base: string, routes: Routes, ensemble: ZooKeeperEnsemble, directory: string, common: Common) {
    this.#base = base;
    this.routes = routes;
    this.#witnessConnectString = ensemble.connectString;
    this.#directory = directory;
    this.#common = common;
    this.start();
  }

  /** Opens the proxies and spawns the first process. */
  static async open(base: string, ensemble: ZooKeeperEnsemble, directory: string, common: Common): Promise<Slot> {
    return new Slot(base, await Routes.open(ensemble), ensemble, directory, common);
  }

  get process(): ContenderProcess {
    const process = this.lives.at(-1);
    if (process === undefined) throw new Error(`${this.#base} has no process`);
    return process;
  }

  start(): void {
    const life = this.lives.length + 1;
    const name = `${this.#base}.${life}`;
    this.lives.push(
      new ContenderProcess({
        ...this.#common,
        seed: this.#common.seed + Math.imul(life, 7_919),
        name,
        connectString: this.routes.connectString,
        witnessConnectString: this.#witnessConnectString,
        logFile: join(this.#directory, `${name}.jsonl`),
      }),
    );
  }

  async started(): Promise<void> {
    const { process } = this;
    await eventually(() => process.isStarted || process.ending !== undefined, { boundMs: 300_000, intervalMs: 50 });
  }

  async close(): Promise<void> {
    await this.process.kill("hung");
    await this.routes.close();
  }
}
