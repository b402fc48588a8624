import type { ZooKeeperEnsemble } from "@quorate/testing";
import type { SimulatedEnsemble } from "@quorate/testing/simulation";
import { eventually } from "../../support/eventually.ts";

/** Three members, real or simulated. */
export interface Servers {
  /** `host:port` */
  addressOf(id: number): string;
  /** Resolves once there is a leader. */
  leaderId(): Promise<number>;
  /** Resolves once all members except the faulty ones are serving. */
  ready(faulty: readonly number[]): Promise<void>;
  readonly faults: FaultControls;
}

/** The fault-injection methods that real and simulated ensembles have in common. */
interface FaultControls {
  kill(id: number): unknown;
  start(id: number): unknown;
  pause(id: number): unknown;
  resume(id: number): unknown;
  partition(ids: readonly number[]): unknown;
  heal(): unknown;
}

export function realServers(ensemble: ZooKeeperEnsemble): Servers {
  return {
    addressOf: (id) => ensemble.member(id).connectString,
    leaderId: () => eventually(async () => (await ensemble.leader())?.id),
    ready: () => ensemble.ready(),
    faults: ensemble,
  };
}

export function simulatedServers(ensemble: SimulatedEnsemble): Servers {
  return {
    addressOf: (id) => `${ensemble.member(id).name}:2181`,
    leaderId: () => eventually(() => ensemble.leader?.id),
    async ready(faulty) {
      const others = ensemble.members.filter(({ id }) => !faulty.includes(id));
      await eventually(
        () => others.every(({ isServing }) => isServing) && others.some(({ role }) => role.name === "leading"),
      );
    },
    faults: ensemble,
  };
}
