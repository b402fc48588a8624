import { describeValue } from "../arguments/describe-value.ts";
import type { Client } from "../client/client.ts";
import { clientLocal } from "../client/client-local.ts";
import { InvalidArgumentError } from "../errors/client-errors.ts";

/** The signals that end a `run()` call. The caller's signal aborts before the one that is derived from it. */
type StopSignals = readonly (AbortSignal | undefined)[];

function isActive(signals: StopSignals | undefined): boolean {
  return signals !== undefined && !signals.some((signal) => signal?.aborted === true);
}

/** The signals of each client's `run()` calls, by recipe, path and id. */
const activeRunsOf = clientLocal("active-runs", () => new Map<string, StopSignals>());

/**
 * Records a `run()` call as active until one of its signals aborts. Two calls of one client with the same path and id are
 * usually two different jobs, each of which would miss the shards or runs of the other.
 *
 * @returns a function to call when `run()` has ended
 * @throws InvalidArgumentError if such a call is active
 */
export function activateRun(
  client: Client,
  { recipe, path, id }: { readonly recipe: "schedule" | "shards"; readonly path: string; readonly id: string },
  signals: StopSignals,
): () => void {
  if (!isActive(signals)) return () => {};
  const runs = activeRunsOf(client);
  const key = JSON.stringify([recipe, path, id]);
  if (isActive(runs.get(key))) {
    const role = recipe === "shards" ? "member" : "participant";
    throw new InvalidArgumentError(
      `${recipe} ${path}: this client already runs a ${role} with the id ${describeValue(id)}; give each job its own path, or each ${role} its own id`,
      { op: "run", path },
    );
  }
  runs.set(key, signals);
  return () => {
    if (runs.get(key) === signals) runs.delete(key);
  };
}
