import { digestAcl } from "@quorate/core";
import type { EmbeddedServerOptions } from "@quorate/testing";

/** The ZooKeeper version that the transcripts were recorded on. Later versions differ, mostly in watches. */
export const recordedVersion = "3.8.0";

/** Debian's packages of that version backport this fix: watch events require read permission. */
const backport = "+CVE-2024-23944";

/** The tick time of all servers in the suite. */
export const tickTimeMs = 500;

/** The interval between checks for empty containers and expired TTL nodes. */
export const containerCheckMs = 100;

export const saslUser = { username: "sasha", password: "open sesame" } as const;

const superPassword = "over all others";

/** The digest superuser, which bypasses ACLs. */
export const superUser = {
  username: "super",
  password: superPassword,
  digest: digestAcl("super", superPassword).id.id,
} as const;

/** Session timeouts a server grants: 2 to 20 ticks. */
export const sessionTimeoutLimits = { minMs: 2 * tickTimeMs, maxMs: 20 * tickTimeMs } as const;

/** The same settings for the embedded server and the simulation. */
export const options = {
  version: recordedVersion + backport,
  tickTimeMs,
  maxSessionTimeoutMs: sessionTimeoutLimits.maxMs,
  containerCheckIntervalMs: containerCheckMs,
  saslUsers: { [saslUser.username]: saslUser.password },
  superDigest: superUser.digest,
} satisfies EmbeddedServerOptions;
