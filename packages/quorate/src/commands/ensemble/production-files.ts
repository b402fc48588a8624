import type { MemberRole, PeerAddress } from "@quorate/testing";
import { UsageError } from "../../cli/exit-status.ts";

export interface ProductionPlan {
  readonly servers: readonly PeerAddress[];
  readonly dataDir: string;
  readonly dataLogDir: string;
  readonly clientPort: number;
  readonly tickTimeMs: number;
  readonly initLimit: number;
  readonly syncLimit: number;
}

/** The files of one machine. */
export interface MachineFiles {
  readonly id: number;
  readonly host: string;
  readonly zooCfg: string;
  readonly myid: string;
}

type Format = (settings: Readonly<Record<string, string | number>>, servers: readonly PeerAddress[]) => string;

/**
 * Reads `host`, `host:2888:3888`, `[::1]:2888:3888`, also several of them separated by commas; ids count up from `firstId`.
 *
 * @throws UsageError
 */
export function parseServers(texts: readonly string[], role: MemberRole, firstId: number): PeerAddress[] {
  const listed = texts.flatMap((text) => text.split(","));
  return listed.map((text, index) => {
    const [, bracketed, name, quorum = "2888", election = "3888"] =
      /^(?:(\[[\da-f:.%\w]+\])|([\w.-]+))(?::(\d+):(\d+))?$/i.exec(text) ?? [];
    const host = bracketed ?? name;
    const [quorumPort, electionPort] = [Number(quorum), Number(election)];
    if (host === undefined || !isPort(quorumPort) || !isPort(electionPort)) {
      throw new UsageError(`server ${JSON.stringify(text)} is not host:2888:3888`);
    }
    return { id: firstId + index, role, host, quorumPort, electionPort };
  });
}

/** @throws UsageError on members that would listen at one address: one of them must be a typing error */
export function checkDistinct(servers: readonly PeerAddress[]): void {
  const taken = new Set<string>();
  for (const { host, quorumPort, electionPort } of servers) {
    for (const address of [`${host}:${quorumPort}`, `${host}:${electionPort}`]) {
      if (taken.has(address)) throw new UsageError(`${address} is named twice`);
      taken.add(address);
    }
  }
}

export function isPort(port: number): boolean {
  return port >= 1 && port <= 65_535;
}

export function productionFiles(
  plan: ProductionPlan,
  standard: Readonly<Record<string, string | number>>,
  format: Format,
): MachineFiles[] {
  const { servers, dataDir, dataLogDir, clientPort, tickTimeMs, initLimit, syncLimit } = plan;
  const isStandalone = servers.length === 1;
  return servers.map(({ id, host, role }) => {
    const settings = {
      ...standard,
      tickTime: tickTimeMs,
      initLimit,
      syncLimit,
      dataDir,
      dataLogDir,
      clientPort,
      ...(isStandalone ? {} : { standaloneEnabled: "false" }),
      ...(role === "observer" ? { peerType: "observer" } : {}),
    };
    return { id, host, zooCfg: format(settings, isStandalone ? [] : servers), myid: `${id}\n` };
  });
}

/** A follower should have at least this much time to copy the leader's data when it connects. */
const leastInitMs = 10_000;
/** A follower may be silent for at least this long: a garbage collection of the Java virtual machine should not cost it its place. */
const leastSyncMs = 5000;

export function planWarnings({ servers, tickTimeMs, initLimit, syncLimit }: ProductionPlan): string[] {
  const hosts = servers.map(({ host }) => host);
  const shared = [...new Set(hosts.filter((host, index) => hosts.indexOf(host) !== index))];
  return [
    ...shared.map(
      (host) =>
        `more than one server runs on ${host}: they fail together, and each needs a clientPort, dataDir and dataLogDir of its own`,
    ),
    ...[...new Set(hosts)]
      .filter((host) => /^(localhost|127\.|\[::1\])/.test(host))
      .map((host) => `${host} is reached from no other machine`),
    ...(initLimit * tickTimeMs < leastInitMs
      ? [
          `initLimit x tickTime is ${initLimit * tickTimeMs} ms: too small for a follower to load a large tree; at least ${leastInitMs} ms`,
        ]
      : []),
    ...(syncLimit * tickTimeMs < leastSyncMs
      ? [
          `syncLimit x tickTime is ${syncLimit * tickTimeMs} ms: a garbage collection may cost a follower its place; at least ${leastSyncMs} ms`,
        ]
      : []),
  ];
}
