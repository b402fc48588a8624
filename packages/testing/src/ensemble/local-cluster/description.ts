import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { EnsembleError } from "../../errors.ts";
import type { EnsembleProvider, MemberRole } from "../options.ts";

/** One member, as the directory describes it. */
export interface MemberDescription {
  readonly id: number;
  readonly role: MemberRole;
  readonly clientPort: number;
  /** Undefined in containers, which have addresses of their own. */
  readonly quorumPort?: number;
  readonly electionPort?: number;
}

/** The stored description of an ensemble that outlives the process that made it. */
export interface ClusterDescription {
  readonly format: "quorate-ensemble-1";
  /** Marks the ensemble's containers and networks. */
  readonly id: string;
  readonly provider: EnsembleProvider;
  /** Why the provider is not Docker, which was preferred. */
  readonly insteadOfDocker?: string;
  /** Only for the docker provider. */
  readonly image?: string;
  readonly members: readonly MemberDescription[];
}

const fileName = "ensemble.json";

export function memberHome(directory: string, id: number): string {
  return join(directory, String(id));
}

/** Undefined if there is no ensemble in this directory. @throws EnsembleError on a description that it cannot understand */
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
  throw new EnsembleError(`${join(directory, fileName)} is not what was written there`);
}

export async function writeDescription(directory: string, description: ClusterDescription): Promise<void> {
  await mkdir(directory, { recursive: true });
  const text = `${JSON.stringify(description, null, 2)}\n`;
  // The flag never overwrites: two processes that set up the same directory at the same time must not mix.
  await writeFile(join(directory, fileName), text, { flag: "wx" }).catch((cause: NodeJS.ErrnoException) => {
    throw cause.code === "EEXIST" ? new EnsembleError(`an ensemble is being set up in ${directory}`, { cause }) : cause;
  });
}

export const ownFileNames: readonly string[] = [fileName];

/**
 * The settings in zoo.cfg for a server that holds data for longer than a test, besides its directories, ports and peers. ZooKeeper
 * Administrator's Guide, "Configuration Parameters".
 */
export const recommendedSettings: Readonly<Record<string, string | number>> = {
  tickTime: 2000,
  initLimit: 10,
  syncLimit: 5,
  // Otherwise the server keeps snapshots and logs for ever.
  "autopurge.snapRetainCount": 5,
  "autopurge.purgeInterval": 24,
  maxClientCnxns: 200,
  // A member without a quorum asks its peers ever more rarely, by default only once a minute in the end. The user who starts them would have
  // to wait for that.
  "fastleader.maxNotificationInterval": 1000,
  "4lw.commands.whitelist": "srvr,mntr,ruok,conf,isro,cons",
  // The admin server's port 8080 is taken on most machines.
  "admin.enableServer": "false",
};
