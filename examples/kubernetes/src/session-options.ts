/**
 * Keeps holders from overlapping when a server is cut off from the others. With the settings of zookeeper.yaml:
 * margin >= (syncLimit + 1) * tickTime + timeout / 6.
 */
export const sessionOptions = { sessionTimeoutMs: 30_000, sessionMarginMs: 17_000 } as const;
