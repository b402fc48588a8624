import { sharedState } from "../runtime/realm.ts";
import { isSimulated } from "../time/simulation-scope.ts";
import { netTransport } from "./net-transport.ts";
import type { Transport } from "./transport.ts";

const replacements = sharedState<Partial<Record<"real" | "simulated", Transport | undefined>>>(
  "transports",
  () => ({}),
);

/** The transport that a driver uses unless it is given one. */
export function defaultTransport(): Transport {
  return replacements[isSimulated() ? "simulated" : "real"] ?? netTransport;
}

/**
 * Replaces the default transport: for the calling simulation if there is one, and otherwise for all real clients.
 *
 * @returns a function that restores the previous transport
 */
export function replaceDefaultTransport(transport: Transport): () => void {
  const scope = isSimulated() ? "simulated" : "real";
  const before = replacements[scope];
  replacements[scope] = transport;
  return () => {
    replacements[scope] = before;
  };
}
