import { type Client, type ConnectOptions, connect } from "@quorate/core";
import type { SimulatedEnsemble } from "@quorate/testing/simulation";

/** Of the servers, for sessions that the faults outlast. */
export const quick = { tickTimeMs: 250 } as const;

/**
 * For leases that never overlap: the margin is a quarter of the timeout, and the time for which a member answers its clients that has lost the
 * leader, five ticks (docs/operating/production.md).
 */
export const exclusive: ConnectOptions = { sessionTimeoutMs: 3_000, sessionMarginMs: 2_000 };

/** A client of the simulated servers, however long none of them can be reached. */
export function connected(ensemble: SimulatedEnsemble, options: ConnectOptions = exclusive): Promise<Client> {
  return connect(ensemble.connectString, { connectTimeoutMs: 120_000, operationTimeoutMs: 120_000, ...options });
}
