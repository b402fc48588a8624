import { readdir, readFile, readlink } from "node:fs/promises";

/** A listening TCP socket, as the kernel reports it. Linux only. */
export interface Listening {
  readonly port: number;
  /** Whether it is reachable only from this machine. */
  readonly isLoopback: boolean;
  readonly inode: string;
}

/** All listening sockets of this machine. */
export async function listening(): Promise<readonly Listening[]> {
  const tables = await Promise.all(
    ["tcp", "tcp6"].map((name) => readFile(`/proc/net/${name}`, "utf8").catch(() => "")),
  );
  return tables.flatMap((table) =>
    table.split("\n").flatMap((line) => {
      const [, local = "", , state, , , , , , inode = ""] = line.trim().split(/\s+/);
      const [address = "", port = ""] = local.split(":");
      return state === "0A" ? [{ port: Number.parseInt(port, 16), isLoopback: isLoopback(address), inode }] : [];
    }),
  );
}

/** The listening sockets of one process. */
export async function listeningOf(pid: string): Promise<readonly Listening[]> {
  const descriptors = await readdir(`/proc/${pid}/fd`);
  const targets = await Promise.all(descriptors.map((name) => readlink(`/proc/${pid}/fd/${name}`).catch(() => "")));
  return (await listening()).filter(({ inode }) => targets.includes(`socket:[${inode}]`));
}

/** Matches 127.0.0.0/8, its IPv6 mapping, and ::1. The kernel prints each word in little-endian order. */
function isLoopback(address: string): boolean {
  return /^(0{16}FFFF0000)?[\dA-F]{6}7F$|^0{24}01000000$/.test(address);
}
