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
 * Parses `host`, `host:2888:3888` or `[::1]:2888:3888`, optionally comma-separated. Ids count up from `firstId`.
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
      throw new UsageError(`server must be host or host:2888:3888, got ${JSON.stringify(text)}`);
    }
    return { id: firstId + index, role, host, quorumPort, electionPort };
  });
}

/** Loopback and wildcard addresses, which each machine takes for itself. */
const ownMachine = /^(?:localhost(?:\.localdomain)?|.+\.localhost|127(?:\.\d+){1,3}|0\.0\.0\.0|\[[0:]+:0*1?\])$/;

/** @throws UsageError if the members could not start, or not reach each other */
export function checkPlan({ servers, clientPort }: ProductionPlan): void {
  // The zoo.cfg of a standalone server has no host and no quorum ports.
  if (servers.length === 1) return;
  const advice = "name a reachable host for each member, or use 'quorate ensemble up' for one machine";
  const hosts = new Set<string>();
  for (const { host, quorumPort, electionPort } of servers) {
    const name = host.toLowerCase().replace(/\.$/, "");
    if (ownMachine.test(name)) throw new UsageError(`other members cannot reach ${host}; ${advice}`);
    if (hosts.has(name))
      throw new UsageError(
        `${host} is listed twice, so two members would share a client port and a data directory; ${advice}`,
      );
    hosts.add(name);
    const repeated = [clientPort, quorumPort, electionPort].find((port, index, all) => all.indexOf(port) !== index);
    if (repeated !== undefined)
      throw new UsageError(
        `${host} uses port ${repeated} twice; its quorum port, election port and --client-port must differ`,
      );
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

/** The minimum recommended time for a follower to copy the leader's data when it connects. */
const leastInitMs = 10_000;
/** The minimum recommended sync timeout, so that a JVM garbage collection pause does not drop a follower. */
const leastSyncMs = 5000;

export function planWarnings({ tickTimeMs, initLimit, syncLimit }: ProductionPlan): string[] {
  return [
    ...(initLimit * tickTimeMs < leastInitMs
      ? [
          `initLimit x tickTime is ${initLimit * tickTimeMs} ms: too short for a follower to load a large tree; use at least ${leastInitMs} ms`,
        ]
      : []),
    ...(syncLimit * tickTimeMs < leastSyncMs
      ? [
          `syncLimit x tickTime is ${syncLimit * tickTimeMs} ms: a garbage collection pause may drop a follower; use at least ${leastSyncMs} ms`,
        ]
      : []),
  ];
}
