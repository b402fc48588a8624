import { type Client, type ConnectOptions, connect } from "@quorate/core";
import type { SimulatedEnsemble } from "@quorate/testing/simulation";

/** Server settings with a short tick, so that faults can outlast a session. */
export const quick = { tickTimeMs: 250 } as const;

/** A timeout that faults can outlast, with the default margin. */
export const shortSession: ConnectOptions = { sessionTimeoutMs: 3_000 };

/** Connects to the simulated servers, and waits for as long as they are unreachable or throttle. */
export function connected(ensemble: SimulatedEnsemble, options: ConnectOptions = shortSession): Promise<Client> {
  return connect(ensemble.connectString, {
    connectTimeoutMs: 120_000,
    operationTimeoutMs: 120_000,
    retry: { retries: 100 },
    ...options,
  });
}
