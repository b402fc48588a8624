import type { ZooKeeperEnsemble } from "@quorate/testing";

/** Stops all members, and only then starts them. Resolves when they serve again. */
export async function restartAll(ensemble: ZooKeeperEnsemble): Promise<void> {
  await Promise.all(ensemble.members.map(({ id }) => ensemble.stop(id)));
  await Promise.all(ensemble.members.map(({ id }) => ensemble.start(id)));
  await ensemble.ready();
}
