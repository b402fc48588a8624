import type { Operation } from "@quorate/protocol";
import {
  allCapabilities,
  capabilitySince,
  type DriverInfo,
  neededCapabilities,
  newestServerVersion,
} from "../driver/capabilities.ts";
import type { Capability } from "../driver/capability.ts";
import type { CallTarget } from "./client-errors.ts";
import { UnsupportedError } from "./client-errors.ts";

/** Returns an UnsupportedError if the driver or the server does not support the operation, and undefined otherwise. */
export function checkSupport(driver: DriverInfo, operation: Operation): UnsupportedError | undefined {
  const { capabilities, serverVersion = newestServerVersion } = driver;
  if (capabilities === allCapabilities && serverVersion === newestServerVersion) return undefined;
  const needed = neededCapabilities(operation);
  const missing =
    needed.find((capability) => !capabilities.has(capability)) ??
    // If the server lacks create2, the driver obtains the stat in another way.
    needed.find((capability) => capability !== "create2" && serverLacks(driver, capability));
  if (missing === undefined) return undefined;
  return unsupported(driver, missing, { op: operation.op, path: "path" in operation ? operation.path : undefined });
}

/**
 * The error for a capability that the server or the driver lacks. The message names a version or a driver that has it.
 */
export function unsupported(
  driver: Omit<DriverInfo, "capabilities">,
  capability: Capability,
  context: CallTarget,
): UnsupportedError {
  const { name, keeper } = driver;
  const since = capabilitySince[capability];
  const server = keeper === undefined ? "the server" : "the server is ClickHouse Keeper, where Quorate";
  const message = serverLacks(driver, capability)
    ? `${server} does not support ${descriptions[capability]}; use ZooKeeper ${since} or newer`
    : `the ${name} driver does not support ${descriptions[capability]}; use the default driver (wireDriver of @quorate/core)`;
  return new UnsupportedError(`${context.op}: ${message}`, { ...context, capability });
}

function serverLacks(driver: Omit<DriverInfo, "capabilities">, capability: Capability): boolean {
  const { keeper, serverVersion = newestServerVersion } = driver;
  return keeper === undefined ? capabilitySince[capability] > serverVersion : !keeper.has(capability);
}

const descriptions: Readonly<Record<Capability, string>> = {
  transactions: "transactions (multi)",
  "create-acl": "creating znodes with an ACL other than openAcl",
  create2: "returning the stat of a new znode (create2)",
  containers: "container znodes",
  ttl: "znodes with a time to live",
  "get-acl": "reading ACLs",
  "null-data": "writing null data",
  "persistent-watches": "persistent watches",
  "remove-watches": "removing watches",
  "multi-read": "reads of several znodes in one request",
  ephemerals: "listing a session's ephemeral znodes",
  "count-descendants": "counting descendants",
  "who-am-i": "listing a session's identities (whoAmI)",
  reconfig: "reconfiguration",
  "read-only": "read-only mode",
  tls: "TLS",
  sasl: "SASL",
};
