import type { MemberStatus } from "@quorate/testing";
import { parseSrvr } from "../../../packages/testing/src/ensemble/ensemble-member.ts";
import type { SimulatedEnsemble } from "../../../packages/testing/src/simulation/ensemble/ensemble.ts";
import type { Member } from "../../../packages/testing/src/simulation/ensemble/member.ts";
import { eventually } from "../eventually.ts";
import { ask } from "../network/wire.ts";
import { settings } from "./settings.ts";
import { SimulatedProxy } from "./simulated-proxy.ts";
import { thisWorld } from "./world.ts";

interface SimulatedMember {
  readonly id: number;
  readonly proxy: SimulatedProxy;
  readonly connectString: string;
}

interface SimulatedOptions {
  readonly nodes?: number | undefined;
  readonly containerCheckMs?: number | undefined;
}

/** Simulated servers with the fault-injection API of a real ensemble. */
export class SimulatedServers {
  readonly members: readonly SimulatedMember[];
  readonly #ensemble: SimulatedEnsemble;

  private constructor(ensemble: SimulatedEnsemble) {
    this.#ensemble = ensemble;
    this.members = ensemble.members.map(({ id, name }) => {
      const proxy = new SimulatedProxy(name);
      return { id, proxy, connectString: proxy.connectString };
    });
  }

  static async start({ nodes = 3, containerCheckMs = 60_000 }: SimulatedOptions): Promise<SimulatedServers> {
    const ensemble = thisWorld().ensemble({
      ...settings,
      members: nodes,
      containerCheckIntervalMs: containerCheckMs,
    });
    const servers = new SimulatedServers(ensemble);
    await servers.ready();
    return servers;
  }

  get connectString(): string {
    return this.members.map(({ connectString }) => connectString).join(",");
  }

  member(id: number): SimulatedMember {
    return this.members[this.#ensemble.member(id).id - 1] as SimulatedMember;
  }

  async leader(): Promise<SimulatedMember | undefined> {
    const leader = this.#running.find(({ role }) => role.name === "leading" && role.isActive);
    return leader && this.member(leader.id);
  }

  status(): Promise<readonly MemberStatus[]> {
    return Promise.all(
      this.#ensemble.members.map(async ({ id, host }) => {
        if (!host.isAlive) return { id, mode: "stopped", zxid: undefined };
        if (!host.isRunning) return { id, mode: "unreachable", zxid: undefined };
        const served = parseSrvr(await this.fourLetter(id, "srvr"));
        return { id, mode: served?.mode ?? "unreachable", zxid: served?.zxid };
      }),
    );
  }

  fourLetter(id: number, word: string): Promise<string> {
    return ask(`${this.#ensemble.member(id).name}:2181`, word);
  }

  async kill(id: number): Promise<void> {
    this.#ensemble.kill(id);
  }

  stop(id: number): Promise<void> {
    return this.kill(id);
  }

  async start(id: number): Promise<void> {
    this.#ensemble.start(id);
  }

  async pause(id: number): Promise<void> {
    this.#ensemble.pause(id);
  }

  async resume(id: number): Promise<void> {
    this.#ensemble.resume(id);
  }

  async partition(ids: readonly number[]): Promise<void> {
    this.#ensemble.partition(ids);
  }

  async heal(): Promise<void> {
    this.#ensemble.heal();
  }

  /** Resolves when all running members are serving and one of them is the leader. */
  async ready(): Promise<void> {
    await eventually(
      async () => (await this.leader()) !== undefined && this.#running.every(({ isServing }) => isServing),
    );
  }

  async close(): Promise<void> {
    for (const { id, proxy } of this.members) {
      await proxy.close();
      this.#ensemble.kill(id);
    }
  }

  get #running(): readonly Member[] {
    return this.#ensemble.members.filter(({ host }) => host.isRunning);
  }
}
