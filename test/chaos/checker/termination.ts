import type { Contender, History } from "../history/history.ts";

/** In microseconds. Much longer than a watch takes; a partitioned holder reaches its lease deadline sooner. */
const evictionNoticedWithin = 15_000_000;

/**
 * Checks that everything terminated: every wait and every release ended, and nothing is left in ZooKeeper. Each process
 * must also have acquired every recipe once more after the faults, exited on request, and logged no unexpected error.
 */
export function termination(history: History): string[] {
  return [
    ...history.contenders.flatMap((contender) => [
      ...contender.failures.map((what) => `${contender.name}: ${what}`),
      ...checkContender(contender),
    ]),
    ...unnoticedEvictions(history),
    ...history.left.map((what) => `left in ZooKeeper: ${what}`),
  ];
}

function checkContender({ name, recipes, ending, finishingAt, didShutDown, waits, holds }: Contender): string[] {
  if (ending.kind === "killed") return [];
  const found: string[] = [];
  if (ending.kind === "hung") found.push(`${name}: did not exit`);
  else if (ending.status !== 0) found.push(`${name}: ended with status ${ending.status}: ${ending.stderr}`);
  if (!didShutDown) found.push(`${name}: did not shut down cleanly`);
  for (const { id, recipe, asked, outcome } of waits) {
    if (outcome === undefined) found.push(`${id}: waited for the ${recipe} (${asked}) and the wait never ended`);
  }
  for (const { id, recipe, releasedAt } of holds) {
    if (releasedAt === undefined) found.push(`${id}: the release of the ${recipe} never ended`);
  }
  for (const recipe of recipes) {
    const since = finishingAt ?? Number.POSITIVE_INFINITY;
    if (!holds.some((hold) => hold.recipe === recipe && hold.askedAt >= since)) {
      found.push(`${name}: never acquired the ${recipe} after the faults were over`);
    }
  }
  return found;
}

/** Checks that every evicted holder noticed its eviction. */
function unnoticedEvictions({ contenders, evictions }: History): string[] {
  return evictions.flatMap(({ recipe, token, at }) =>
    contenders
      .flatMap(({ holds }) => holds.filter((hold) => hold.recipe === recipe && hold.token === token))
      .filter(({ alive }) => alive.some((moment) => moment.at > at + evictionNoticedWithin))
      .map(({ id }) => `${id}: still held the ${recipe} long after its znode was deleted`),
  );
}
