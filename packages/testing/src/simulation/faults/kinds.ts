import { childOf } from "../../embedded/tree/paths.ts";
import type { SimulatedEnsemble } from "../ensemble/ensemble.ts";
import type { Member } from "../ensemble/member.ts";
import type { Link } from "../network.ts";
import type { SimulatedProcess } from "../process.ts";
import { SeededRandom } from "../random.ts";
import type { Stage } from "../world-context.ts";

/** The target and parameters of one fault. */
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
  /** A random number that selects a variant of the fault. */
  readonly chance: number;
}

/** Injects a fault. @returns a function that ends it, or undefined if the fault is instantaneous or does not apply */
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
  const direction = chance < 0.25 ? "to" : chance < 0.5 ? "from" : "to and from";
  ground.story.add(() => `${process?.name} loses all packets ${direction} ${member.name}`);
  for (const link of struck) link.setSilent(true);
  return () => {
    for (const link of struck) link.setSilent(false);
  };
};

const delay: Kind = (scene) => {
  const both = links(scene);
  if (both === undefined) return undefined;
  const delayMs = Math.round(scene.chance * 2_000);
  scene.ground.story.add(() => `the latency between ${scene.process?.name} and ${scene.member.name} rises by ${delayMs} ms`);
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
    ground.story.add(() => `${member.name} keeps the connections of expired sessions open`);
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

const minuteMs = 60_000;
const dayMs = 24 * 60 * minuteMs;

/** Models an NTP step, a machine that booted with a stale clock, and a wrong date. */
const clockOffsetsMs = [-dayMs, -20 * minuteMs, -3_000, 3_000, 20 * minuteMs, dayMs];

/** The oldest backup that an operator restores, milliseconds. */
const oldestBackupMs = 10_000;

/** Time for an election and a few writes, milliseconds. */
const failoverMs = 1_000;

/** About the time that a write takes, milliseconds. */
const roundTripMs = 3;

/** Gives a fault its own generator, so that its draws do not affect later faults. */
function randomOf({ chance }: Scene): SeededRandom {
  return new SeededRandom(chance * 2 ** 32);
}

export const quietPeriod: Kind = ({ ground }) => ground.beginQuietPeriod();

export const eagerReaping: Kind = ({ ensemble }) => {
  ensemble.setEagerReaping(true);
  return () => ensemble.setEagerReaping(false);
};

/**
 * Half of the deletions closely follow a client's transaction: races last one round trip, so a random moment rarely
 * hits one.
 */
export const deletion: Kind = (scene) => {
  const random = randomOf(scene);
  const strike = (): void => deleteSomething(scene, random);
  if (random.float() < 0.5) {
    strike();
    return undefined;
  }
  let commitsLeft = 1 + Math.floor(4 * random.float());
  const stop = scene.ensemble.onCommit(() => {
    if (--commitsLeft > 0) return;
    stop();
    scene.ground.later(roundTripMs * random.float(), strike);
  });
  return stop;
};

/** Walks down from one of `paths` and stops at random, so that a directory is hit about as often as all its descendants together. */
function deleteSomething({ ensemble, member, paths }: Scene, random: SeededRandom): void {
  const { tree } = (ensemble.leader ?? member).state;
  let path = random.pick(paths);
  while (path === "/" || random.float() < 0.65) {
    const children = (tree.get(path)?.children.list() ?? []).map((name) => childOf(path, name));
    const candidates = children.filter((child) => !tree.isOwn(child));
    if (candidates.length === 0) break;
    path = random.pick(candidates);
  }
  if (path !== "/" && tree.get(path) !== undefined) ensemble.delete(path);
}

export const restore: Kind = (scene) => {
  const { ground, ensemble, ms } = scene;
  const random = randomOf(scene);
  const snapshot = ensemble.snapshot({ ago: oldestBackupMs * random.float() ** 2 });
  let isOver = false;
  const load = (): void => {
    if (isOver) return;
    ensemble.restore(snapshot);
    for (const { id } of ensemble.members) ensemble.kill(id);
  };
  // Zxids go back only if the ensemble has had an election since the backup.
  if (ensemble.leader !== undefined && ms > failoverMs && random.float() < 0.5) {
    ensemble.restart(ensemble.leader.id);
    ground.later(failoverMs, load);
  } else load();
  return () => {
    isOver = true;
    for (const { id } of ensemble.members) ensemble.start(id);
  };
};

export const clockStep: Kind = (scene) => {
  const { process } = scene;
  process?.setClockOffset(randomOf(scene).pick(clockOffsetsMs));
  return () => process?.setClockOffset(0);
};

export const serverClockStep: Kind = (scene) => {
  const { ensemble, member } = scene;
  ensemble.setClockOffset(member.id, randomOf(scene).pick(clockOffsetsMs));
  return () => ensemble.setClockOffset(member.id, 0);
};

export const crashLoop: Kind = ({ process, chance }) => {
  process?.startCrashLoop(200 + 1_300 * chance);
  return () => process?.stopCrashLoop();
};
