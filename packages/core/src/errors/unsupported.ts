import type { Operation } from "@quorate/protocol";
import { allCapabilities, capabilitySince, type Means, neededCapabilities, newest } from "../driver/capabilities.ts";
import type { Capability } from "../driver/capability.ts";
import { UnsupportedError } from "./client-errors.ts";

/** Why the driver or the server cannot perform this; undefined if they can. */
export function cannot(means: Means, operation: Operation): UnsupportedError | undefined {
  const { capabilities, serverVersion = newest } = means;
  if (capabilities === allCapabilities && serverVersion === newest) return undefined;
  const needed = neededCapabilities(operation);
  const missing =
    needed.find((capability) => !capabilities.has(capability)) ??
    // If the server has no create2, the driver finds out the stat in another way.
    needed.find((capability) => capability !== "create2" && capabilitySince[capability] > serverVersion);
  if (missing === undefined) return undefined;
  return unsupported(means, missing, { op: operation.op, path: "path" in operation ? operation.path : undefined });
}

/** The error for a capability that the server or the driver lacks. It names those that have it. */
export function unsupported(
  { name, serverVersion = newest }: Omit<Means, "capabilities">,
  capability: Capability,
  context: { readonly op: string; readonly path?: string | undefined },
): UnsupportedError {
  const since = capabilitySince[capability];
  const message =
    since > serverVersion
      ? `the server in use has no ${descriptions[capability]}; ZooKeeper ${since} and newer can`
      : `the ${name} driver has no ${descriptions[capability]}; the default driver (wireDriver of @quorate/core) can`;
  return new UnsupportedError(`${context.op}: ${message}`, { ...context, capability });
}

const descriptions: Readonly<Record<Capability, string>> = {
  transactions: "transactions (multi)",
  "create-acl": "creation with an ACL other than open to anyone",
  create2: "creation that tells the znode's stat",
  containers: "container znodes",
  ttl: "znodes with a time to live",
  "get-acl": "reading of ACLs",
  "null-data": "way to write null data",
  "persistent-watches": "persistent watches",
  "remove-watches": "removal of watches",
  "multi-read": "reads of several znodes in one request",
  ephemerals: "listing of a session's ephemeral znodes",
  "count-descendants": "counting of descendants",
  "who-am-i": "telling of identities (whoAmI)",
  reconfig: "reconfiguration",
  "read-only": "read-only mode",
  tls: "TLS",
  sasl: "SASL",
};
