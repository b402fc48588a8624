import { execFile } from "node:child_process";
import { readFile, stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { promisify } from "node:util";

/** Warnings about the number of voting members. */
export function voterWarnings(voters: number): string[] {
  const survives = Math.floor((voters - 1) / 2);
  if (voters === 1) return ["a single server has no failover; use 3 or 5 in production"];
  if (voters % 2 === 0) {
    const survivors = survives === 0 ? "no failure" : survives === 1 ? "one failure" : `${survives} failures`;
    return [
      `${voters} voters is an even number: it tolerates ${survivors}, the same as ${voters - 1}; use ${voters + 1}, or make one an observer`,
    ];
  }
  if (voters > 7)
    return [
      `${voters} voters: each write waits for ${Math.floor(voters / 2) + 1} of them; use observers to scale reads`,
    ];
  return [];
}

/** Enough file descriptors for a server with a few thousand clients. */
const wantedOpenFiles = 4096;

/** This process's soft limit on open files, which its servers inherit. Undefined if the system does not expose it. */
async function openFilesLimit(): Promise<number | undefined> {
  const text = await readFile("/proc/self/limits", "utf8").catch(() => "");
  const value = Number(/^Max open files +(\d+)/m.exec(text)?.[1]);
  return Number.isFinite(value) ? value : undefined;
}

/** Warnings about this machine's limits. */
export async function limitWarnings(): Promise<string[]> {
  const limit = await openFilesLimit();
  if (limit === undefined || limit >= wantedOpenFiles) return [];
  return [`the open file limit is ${limit}, and each client connection uses one (ulimit -n ${wantedOpenFiles})`];
}

/** Warnings about this machine's clock. Returns none on systems without systemd. */
export async function clockWarnings(): Promise<string[]> {
  try {
    const { stdout } = await promisify(execFile)("timedatectl", ["show", "--property=NTPSynchronized", "--value"], {
      timeout: 2000,
    });
    return stdout.trim() === "no"
      ? ["this machine's clock is not synchronized; clock skew breaks log correlation and TLS, so set up NTP"]
      : [];
  } catch {
    return [];
  }
}

/** The device of a path, or of its nearest existing parent if the path does not exist yet. */
async function deviceOf(path: string): Promise<number> {
  for (let at = resolve(path); ; at = dirname(at)) {
    try {
      return (await stat(at)).dev;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT" || at === dirname(at)) throw error;
    }
  }
}

/** Whether two paths are on one file system of this machine. */
export async function shareDisk(a: string, b: string): Promise<boolean> {
  const [first, second] = await Promise.all([deviceOf(a), deviceOf(b)]);
  return first === second;
}

export const sharedDiskWarning: string =
  "the transaction log shares a disk with the snapshots; writing a snapshot slows the log's fsync, which every write waits for";
