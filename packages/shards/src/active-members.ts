import { type Client, InvalidArgumentError } from "@quorate/core";
import { describeValue, drainOf, sharedState } from "@quorate/core/internal";

/** The signals that end a `run()` call. The caller's signal aborts before the one that is derived from it. */
type StopSignals = readonly (AbortSignal | undefined)[];

function isActive(signals: StopSignals | undefined): boolean {
  return signals !== undefined && !signals.some((signal) => signal?.aborted === true);
}

/** The signals of each client's `run()` calls, by path and id. */
const activeMembers = sharedState("activeShardMembers", () => new WeakMap<object, Map<string, StopSignals>>());

/**
 * Records a `run()` call as active until one of its signals aborts. Two calls of one client with the same path and id are
 * usually two different jobs, each of which would miss the shards of the other.
 *
 * @returns a function to call when `run()` has ended
 * @throws InvalidArgumentError if such a call is active
 */
export function activateMember(client: Client, path: string, id: string, signals: StopSignals): () => void {
  if (!isActive(signals)) return () => {};
  // A wrapper of a client has the drain of that client.
  const owner = drainOf(client);
  const members = activeMembers.get(owner) ?? new Map<string, StopSignals>();
  activeMembers.set(owner, members);
  const key = JSON.stringify([path, id]);
  if (isActive(members.get(key))) {
    throw new InvalidArgumentError(
      `shards ${path}: this client already runs a member with the id ${describeValue(id)}; give each job its own path, or each member its own id`,
      { op: "run", path },
    );
  }
  members.set(key, signals);
  return () => {
    if (members.get(key) === signals) members.delete(key);
  };
}
