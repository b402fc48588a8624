/** Keeps leases while the servers of zookeeper.yaml replace a leader whose node has failed silently. */
export const sessionOptions = { sessionTimeoutMs: 20_000 } as const;
