import type { Capability } from "@quorate/core";

/**
 * The capabilities of the binding. It lacks multi, ACLs on create, addWatch, removeWatches, whoAmI, getEphemerals,
 * getAllChildrenNumber, TLS, SASL and read-only mode. Its get_acl crashes the process if the server returns an error.
 */
export const capabilities: ReadonlySet<Capability> = new Set<Capability>([
  "create2",
  "containers",
  "ttl",
  "null-data",
  "reconfig",
]);
