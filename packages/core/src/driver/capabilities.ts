import { type Acl, CreateMode, type MultiOperation, type Operation, Permission } from "@quorate/protocol";
import type { Capability } from "./capability.ts";
import type { Driver, ServerVersion } from "./driver.ts";

/** The first server version with each capability. */
export const capabilitySince: Readonly<Record<Capability, ServerVersion>> = {
  transactions: "3.4",
  "create-acl": "3.4",
  create2: "3.5",
  containers: "3.5",
  ttl: "3.5",
  "get-acl": "3.4",
  "null-data": "3.4",
  "persistent-watches": "3.6",
  "remove-watches": "3.5",
  "multi-read": "3.6",
  ephemerals: "3.6",
  "count-descendants": "3.6",
  "who-am-i": "3.7",
  reconfig: "3.5",
  "read-only": "3.4",
  tls: "3.5",
  sasl: "3.4",
};

/** All capabilities. Servers of version 3.7 and newer support them all. */
export const allCapabilities: ReadonlySet<Capability> = new Set(Object.keys(capabilitySince) as Capability[]);

/** A driver, and the server that it is connected to. */
export interface DriverInfo extends Pick<Driver, "name" | "capabilities"> {
  /** Undefined if unknown, in which case the newest version is assumed. */
  readonly serverVersion?: ServerVersion | undefined;
  /** The server's capabilities if it is ClickHouse Keeper. */
  readonly keeper?: ReadonlySet<Capability> | undefined;
}

export const newestServerVersion: ServerVersion = "3.7";
const offers = new WeakMap<ReadonlySet<Capability>, Map<ServerVersion, ReadonlySet<Capability>>>();

/** The capabilities that both the driver and the server support. */
export function sharedCapabilities({
  capabilities,
  serverVersion = newestServerVersion,
  keeper,
}: Omit<DriverInfo, "name">): ReadonlySet<Capability> {
  if (keeper !== undefined) return new Set([...capabilities].filter((capability) => keeper.has(capability)));
  if (serverVersion === newestServerVersion) return capabilities;
  const known = offers.get(capabilities) ?? new Map<ServerVersion, ReadonlySet<Capability>>();
  offers.set(capabilities, known);
  let offer = known.get(serverVersion);
  if (offer === undefined) {
    offer = new Set([...capabilities].filter((capability) => capabilitySince[capability] <= serverVersion));
    known.set(serverVersion, offer);
  }
  return offer;
}

/** The capabilities that an operation requires. Empty if every driver supports it. */
export function neededCapabilities(operation: Operation | MultiOperation): readonly Capability[] {
  switch (operation.op) {
    case "create":
    case "create2":
    case "createContainer":
    case "createTtl":
      return neededByCreate(operation);
    case "setData":
      return operation.data === null ? ["null-data"] : [];
    case "multi":
      return ["transactions", ...operation.operations.flatMap(neededCapabilities)];
    case "multiRead":
      return ["multi-read"];
    case "getAcl":
      return ["get-acl"];
    case "addWatch":
      return ["persistent-watches"];
    case "removeWatches":
    case "checkWatches":
      return ["remove-watches"];
    case "getEphemerals":
      return ["ephemerals"];
    case "getAllChildrenNumber":
      return ["count-descendants"];
    case "whoAmI":
      return ["who-am-i"];
    case "reconfig":
      return ["reconfig"];
    case "sasl":
      return ["sasl"];
    default:
      return [];
  }
}

function neededByCreate(
  operation: Operation<"create" | "create2" | "createContainer" | "createTtl">,
): readonly Capability[] {
  const needed: Capability[] = [];
  if (operation.op === "create2") needed.push("create2");
  if (operation.op === "createTtl") needed.push("ttl");
  if (operation.flags === CreateMode.container) needed.push("containers");
  if (operation.data === null) needed.push("null-data");
  if (!isOpenAcl(operation.acl)) needed.push("create-acl");
  return needed;
}

/** Whether the ACL is `world:anyone` with all permissions, the only ACL that every driver can create znodes with. */
export function isOpenAcl(acl: readonly Acl[]): boolean {
  const [first] = acl;
  return acl.length === 1 && first?.perms === Permission.all && first.id.scheme === "world" && first.id.id === "anyone";
}
