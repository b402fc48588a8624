import type { SimulatedEnsemble } from "../ensemble/ensemble.ts";
import type { Member } from "../ensemble/member.ts";
import type { Stage } from "../ground.ts";
import type { Link } from "../network/link.ts";
import type { SimulatedProcess } from "../process.ts";

/** The target of a fault, and the numbers that shape it. */
export interface Scene {
  readonly ground: Stage;
  readonly ensemble: SimulatedEnsemble;
  readonly member: Member;
  /** Undefined if there are no processes. */
  readonly process: SimulatedProcess | undefined;
  /** The subtrees in which an operator deletes. */
  readonly paths: readonly string[];
  /** Duration of the fault, milliseconds. */
  readonly ms: number;
  /** Selects one of the forms that this kind of fault has. */
  readonly chance: number;
}

/** Makes the fault. @returns a function that ends it; nothing, if the fault is over at once or does not apply */
export type Kind = (scene: Scene) => (() => void) | undefined;

function links({ ground, member, process }: Scene): readonly [toMember: Link, toProcess: Link] | undefined {
  if (process === undefined) return undefined;
  return [ground.network.link(process.host, member.host), ground.network.link(member.host, process.host)];
}

const silence: Kind = (scene) => {
  const both = links(scene);
  if (both === undefined) return undefined;
  const { process, member, chance, ground } = scene;
  const struck = chance < 0.25 ? [both[0]] : chance < 0.5 ? [both[1]] : both;
  const ways = chance < 0.25 ? "towards" : chance < 0.5 ? "from" : "between it and";
  ground.story.add(() => `${process?.name} hears nothing: silence ${ways} ${member.name}`);
  for (const link of struck) link.setSilent(true);
  return () => {
    for (const link of struck) link.setSilent(false);
  };
};

const delay: Kind = (scene) => {
  const both = links(scene);
  if (both === undefined) return undefined;
  const delayMs = Math.round(scene.chance * 2_000);
  scene.ground.story.add(() => `${scene.process?.name} and ${scene.member.name} are ${delayMs} ms apart`);
  for (const link of both) link.delayMs = delayMs;
  return () => {
    for (const link of both) link.delayMs = 0;
  };
};

const cut: Kind = ({ ground, process, member }) => {
  if (process === undefined) return undefined;
  ground.story.add(() => `the connection between ${process.name} and ${member.name} breaks`);
  ground.network.breakConnections(process.host, member.host);
  return undefined;
};

const ofMembers: readonly Kind[] = [
  ({ ensemble, member }) => {
    ensemble.kill(member.id);
    return () => ensemble.start(member.id);
  },
  ({ ensemble, member }) => {
    ensemble.pause(member.id);
    return () => ensemble.resume(member.id);
  },
  ({ ensemble, member }) => {
    ensemble.partition([member.id]);
    return () => ensemble.heal();
  },
  ({ member }) => {
    member.loseReply();
    return undefined;
  },
  ({ ground, member }) => {
    ground.story.add(() => `${member.name} keeps the connections of sessions that expire`);
    member.keepsExpired = true;
    return () => {
      member.keepsExpired = false;
    };
  },
];

const ofProcesses: readonly Kind[] = [
  silence,
  delay,
  cut,
  ({ process }) => {
    process?.kill();
    return () => process?.restart();
  },
  ({ process, chance }) => {
    if (chance < 0.7) process?.pause();
    else process?.suspend();
    return () => process?.resume();
  },
  ({ process, chance }) => {
    process?.setClockRate(1 + (chance - 0.5) / 500);
    return () => process?.setClockRate(1);
  },
];

export const outages: readonly Kind[] = [...ofMembers, ...ofMembers, ...ofProcesses];
