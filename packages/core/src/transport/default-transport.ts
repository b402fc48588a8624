import { sharedState } from "../runtime/realm.ts";
import { isSimulated } from "../time/simulation-scope.ts";
import { netTransport } from "./net-transport.ts";
import type { Transport } from "./transport.ts";

const replacements = sharedState<Partial<Record<"real" | "simulated", Transport | undefined>>>(
  "transports",
  () => ({}),
);

/** The transport of drivers that get no other one. */
export function defaultTransport(): Transport {
  return replacements[isSimulated() ? "simulated" : "real"] ?? netTransport;
}

/** Replaces the default transport: for the simulation that calls this function, otherwise for all real clients. @returns a function that undoes it */
export function replaceDefaultTransport(transport: Transport): () => void {
  const scope = isSimulated() ? "simulated" : "real";
  const before = replacements[scope];
  replacements[scope] = transport;
  return () => {
    replacements[scope] = before;
  };
}
