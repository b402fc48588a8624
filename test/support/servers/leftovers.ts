import { execFile } from "node:child_process";
import { readdir, readFile } from "node:fs/promises";
import { promisify } from "node:util";

const run = promisify(execFile);

/** Containers and networks with this label, running or not. */
export async function dockerLeftovers(label: string): Promise<readonly string[]> {
  const filter = ["--filter", `label=${label}`];
  const [containers, networks] = await Promise.all([
    run("docker", ["ps", "-aq", ...filter]),
    run("docker", ["network", "ls", "-q", ...filter]),
  ]);
  return `${containers.stdout}${networks.stdout}`.split("\n").filter((id) => id !== "");
}

/** Servers running as children of this process. */
export async function childServers(): Promise<readonly string[]> {
  const servers: string[] = [];
  for (const pid of await readdir("/proc")) {
    if (!/^\d+$/.test(pid)) continue;
    const status = await read(`/proc/${pid}/status`);
    const isOurs = new RegExp(`^PPid:\\s${process.pid}$`, "m").test(status) && !/^State:\sZ/m.test(status);
    if (isOurs && (await read(`/proc/${pid}/cmdline`)).includes("QuorumPeerMain")) servers.push(pid);
  }
  return servers;
}

/** The processes that were started with this `NAME=value` in their environment. */
export async function processesWith(variable: string): Promise<readonly string[]> {
  const pids = (await readdir("/proc")).filter((name) => /^\d+$/.test(name));
  const environments = await Promise.all(pids.map((pid) => read(`/proc/${pid}/environ`)));
  return pids.filter((_, index) => environments[index]?.split("\0").includes(variable));
}

/** Returns an empty string if the process has exited meanwhile. */
async function read(path: string): Promise<string> {
  try {
    return await readFile(path, "utf8");
  } catch {
    return "";
  }
}
