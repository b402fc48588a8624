import type { Servers } from "../../support/servers/servers.ts";

/** Kills two of the three servers, runs `meanwhile`, and restarts them. */
export async function withoutQuorum(ensemble: Servers, meanwhile: () => Promise<void>): Promise<void> {
  const killed = ensemble.members.slice(0, 2).map(({ id }) => id);
  for (const id of killed) await ensemble.kill(id);
  await meanwhile();
  for (const id of killed) await ensemble.start(id);
  await ensemble.ready();
}
