import type { EnsemblePlan, MemberPlan, MemberRole } from "./options.ts";

/** The paths of a member's files, as the member itself sees them. */
export interface MemberLayout {
  readonly confDir: string;
  readonly dataDir: string;
  readonly dataLogDir: string;
  readonly clientPort: number;
  readonly securePort: number;
  /** The only address to listen on; all addresses if undefined. */
  readonly address?: string;
}

/** Local servers listen on this address, so that other machines cannot reach them. */
export const loopback = "127.0.0.1";

/**
 * The zoo.cfg settings that bind all of a member's services to one address. Its `server` line sets the address for its
 * peers.
 */
export function listeningAt(address: string, hasSecurePort: boolean): Record<string, string> {
  return {
    clientPortAddress: address,
    "admin.serverAddress": address,
    "metricsProvider.httpHost": address,
    // A server rejects this setting without the port.
    ...(hasSecurePort ? { secureClientPortAddress: address } : {}),
  };
}

/** The address at which a member reaches a peer, or listens itself. */
export interface PeerAddress {
  readonly id: number;
  readonly role: MemberRole;
  readonly host: string;
  readonly quorumPort: number;
  readonly electionPort: number;
}

/**
 * The host that a containerized member should use in its own `server` line. When it opens an election connection to a
 * member with a higher id, that member connects back to this address. Given 0.0.0.0, the other member uses the host
 * name in its own configuration, which stays valid when the IP address changes. 0.0.0.0 also makes the member listen on
 * all of the container's addresses. With dynamic reconfiguration, members adopt each other's server lists, so the real
 * host is required.
 */
export function ownHost(plan: EnsemblePlan, host: string): string {
  return plan.config["reconfigEnabled"] === "true" ? host : "0.0.0.0";
}

/**
 * Builds a member's zoo.cfg. `peers` is the whole ensemble, including the member. It is omitted for a standalone
 * server.
 */
export function zooCfg(
  plan: EnsemblePlan,
  member: MemberPlan,
  layout: MemberLayout,
  peers: readonly PeerAddress[],
): string {
  const isStandalone = plan.members.length === 1;
  const hasSecurePort = plan.hasTls || "secureClientPort" in plan.config;
  const settings: Record<string, string | number> = {
    tickTime: plan.tickTimeMs,
    initLimit: plan.initLimit,
    syncLimit: plan.syncLimit,
    dataDir: layout.dataDir,
    dataLogDir: layout.dataLogDir,
    clientPort: layout.clientPort,
    ...(layout.address === undefined ? {} : listeningAt(layout.address, hasSecurePort)),
    ...(plan.hasTls ? { secureClientPort: layout.securePort } : {}),
    ...(isStandalone ? {} : { standaloneEnabled: "false" }),
    ...(member.role === "observer" ? { peerType: "observer" } : {}),
    // All clients of a test come from one address.
    maxClientCnxns: 0,
    "4lw.commands.whitelist": "*",
    "admin.enableServer": "false",
    // Tests only kill processes, which loses nothing in the page cache, so fsync would just slow them down.
    forceSync: "no",
    preAllocSize: 1024,
    // Election notifications back off, by default up to a minute. Recovery from a partition must not take that long.
    "fastleader.maxNotificationInterval": 1000,
    ...plan.config,
  };
  const resolved = Object.entries(settings).map(([key, value]) => [key, withConfDir(String(value), layout)] as const);
  return formatZooCfg(Object.fromEntries(resolved), isStandalone ? [] : peers);
}

/**
 * The text of a zoo.cfg: the settings in their order, then a line for each server.
 *
 * @internal
 */
export function formatZooCfg(
  settings: Readonly<Record<string, string | number>>,
  servers: readonly PeerAddress[],
): string {
  const lines = Object.entries(settings).map(([key, value]) => `${key}=${javaProperty(String(value))}`);
  return `${[...lines, ...servers.map(serverLine)].join("\n")}\n`;
}

/**
 * ZooKeeper reads the file as Java properties: Latin-1 with backslash escapes. An unescaped path could name a different
 * directory.
 */
function javaProperty(value: string): string {
  return value.replace(/[^ -~]|\\/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** The files for the member's configuration directory, besides zoo.cfg. */
export function extraFiles(plan: EnsemblePlan, layout: MemberLayout): ReadonlyMap<string, Buffer> {
  return new Map(
    Object.entries(plan.files).map(([name, content]) => [
      name,
      Buffer.from(typeof content === "string" ? withConfDir(content, layout) : content),
    ]),
  );
}

/** The options of the member's Java virtual machine. */
export function jvmOptions(plan: EnsemblePlan, layout: MemberLayout): readonly string[] {
  return [
    // The C1 compiler and the serial collector are fastest for short-lived servers.
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    ...(layout.address === undefined ? [] : [`-Dcom.sun.management.jmxremote.host=${layout.address}`]),
    ...Object.entries(plan.systemProperties).map(([key, value]) => `-D${key}=${withConfDir(value, layout)}`),
  ];
}

function serverLine({ id, role, host, quorumPort, electionPort }: PeerAddress): string {
  const observer = role === "observer" ? ":observer" : "";
  return `server.${id}=${host}:${quorumPort}:${electionPort}${observer}`;
}

function withConfDir(text: string, layout: MemberLayout): string {
  return text.replaceAll("${confDir}", layout.confDir);
}
