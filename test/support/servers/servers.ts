import type { EnsembleMember, ZooKeeperEnsemble } from "@quorate/testing";
import { inject } from "vitest";
import type { Proxy } from "../network/proxies.ts";
import { SimulatedServers } from "../simulated/simulated-servers.ts";
import { startEnsemble } from "./ensembles.ts";

declare module "vitest" {
  interface ProvidedContext {
    /** What `startServers()` starts: set by the project in vitest.config.ts. Default an ensemble. */
    readonly servers?: "simulated";
  }
}

export interface ServerMember extends Pick<EnsembleMember, "id" | "connectString"> {
  readonly proxy: Proxy;
}

/** The part of an ensemble's API that simulated servers also implement. */
export interface Servers
  extends Pick<
    ZooKeeperEnsemble,
    | "connectString"
    | "status"
    | "fourLetter"
    | "kill"
    | "stop"
    | "start"
    | "pause"
    | "resume"
    | "partition"
    | "heal"
    | "ready"
    | "close"
  > {
  readonly members: readonly ServerMember[];
  member(id: number): ServerMember;
  leader(): Promise<ServerMember | undefined>;
}

export interface ServersOptions {
  /** Default 3. */
  readonly nodes?: number | undefined;
  /** How often the servers check for expired containers and TTL nodes. Default: ZooKeeper's 60 000. */
  readonly containerCheckMs?: number | undefined;
}

/** Starts real or simulated servers for one file, depending on the project. The caller closes them. */
export async function startServers({ nodes, containerCheckMs }: ServersOptions = {}): Promise<Servers> {
  if (inject("servers") === "simulated") return SimulatedServers.start({ nodes, containerCheckMs });
  return startEnsemble({
    ...(nodes !== undefined && { nodes }),
    // Grants long session timeouts, because a leader election can be slow on a busy machine.
    config: { maxSessionTimeout: 60_000 },
    ...(containerCheckMs !== undefined && {
      systemProperties: {
        "zookeeper.extendedTypesEnabled": true,
        "znode.container.checkIntervalMs": containerCheckMs,
      },
    }),
  });
}
