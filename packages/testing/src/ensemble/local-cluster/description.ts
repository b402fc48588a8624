import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { EnsembleError } from "../../errors.ts";
import type { EnsembleProvider, MemberRole } from "../options.ts";

/** One member in `ensemble.json`. */
export interface MemberDescription {
  readonly id: number;
  readonly role: MemberRole;
  readonly clientPort: number;
  /** Undefined in containers, which have addresses of their own. */
  readonly quorumPort?: number;
  readonly electionPort?: number;
}

/** The contents of a local cluster's `ensemble.json`. */
export interface ClusterDescription {
  readonly format: "quorate-ensemble-1";
  /** Marks the ensemble's containers and networks. */
  readonly id: string;
  readonly provider: EnsembleProvider;
  /** The reason for falling back from Docker to processes. */
  readonly insteadOfDocker?: string;
  /** Processes only record an explicit `image`, so that the same command can start them again. */
  readonly image?: string;
  readonly members: readonly MemberDescription[];
}

const fileName = "ensemble.json";

export function memberHome(directory: string, id: number): string {
  return join(directory, String(id));
}

/** Returns undefined if the directory has no cluster. @throws EnsembleError if the file is invalid */
export async function readDescription(directory: string): Promise<ClusterDescription | undefined> {
  let text: string;
  try {
    text = await readFile(join(directory, fileName), "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
  try {
    const description = JSON.parse(text) as ClusterDescription;
    if (description.format === "quorate-ensemble-1") return description;
  } catch {
    // The error below reports it.
  }
  throw new EnsembleError(`${join(directory, fileName)} is invalid: expected JSON with "format": "quorate-ensemble-1"`);
}

export async function writeDescription(directory: string, description: ClusterDescription): Promise<void> {
  await mkdir(directory, { recursive: true });
  const text = `${JSON.stringify(description, null, 2)}\n`;
  // "wx" fails if the file exists, so only one of two processes that set up the same directory succeeds.
  await writeFile(join(directory, fileName), text, { flag: "wx" }).catch((cause: NodeJS.ErrnoException) => {
    throw cause.code === "EEXIST" ? new EnsembleError(`an ensemble is being set up in ${directory}`, { cause }) : cause;
  });
}

export const ownFileNames: readonly string[] = [fileName];

/**
 * The zoo.cfg settings for a long-lived server, apart from its directories, ports and peers. See "Configuration
 * Parameters" in the ZooKeeper Administrator's Guide.
 *
 * @internal
 */
export const recommendedSettings: Readonly<Record<string, string | number>> = {
  tickTime: 2000,
  initLimit: 10,
  syncLimit: 5,
  // Otherwise the server keeps snapshots and logs forever.
  "autopurge.snapRetainCount": 5,
  "autopurge.purgeInterval": 24,
  maxClientCnxns: 200,
  // A member without a quorum backs off its election notifications, by default up to a minute, which would delay
  // startup.
  "fastleader.maxNotificationInterval": 1000,
  "4lw.commands.whitelist": "srvr,mntr,ruok,conf,isro,cons",
  // The admin server's port 8080 is taken on most machines.
  "admin.enableServer": "false",
};
