import { childOf } from "../../embedded/tree/paths.ts";
import { SeededRandom } from "../random.ts";
import type { Kind, Scene } from "./kinds.ts";

const minuteMs = 60_000;
const dayMs = 24 * 60 * minuteMs;

/** A step of NTP, a machine that booted with a stale clock, and a wrong date. */
const clockOffsetsMs = [-dayMs, -20 * minuteMs, -3_000, 3_000, 20 * minuteMs, dayMs];

/** The oldest backup that an operator restores, milliseconds. */
const oldestBackupMs = 10_000;

/** Time for an election and a few writes, milliseconds. */
const failoverMs = 1_000;

/** About the time that a write takes, milliseconds. */
const roundTripMs = 3;

/** Gives a fault as many numbers as it needs, without changing those of later faults. */
function randomOf({ chance }: Scene): SeededRandom {
  return new SeededRandom(chance * 2 ** 32);
}

export const quietPeriod: Kind = ({ ground }) => ground.beginQuietPeriod();

export const eagerReaping: Kind = ({ ensemble }) => {
  ensemble.setEagerReaping(true);
  return () => ensemble.setEagerReaping(false);
};

/** Every second deletion follows a client's transaction closely: races last for a round trip, and a random moment rarely falls into one. */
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
