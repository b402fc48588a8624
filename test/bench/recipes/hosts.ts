import { execFile } from "node:child_process";
import { rmSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execPath } from "node:process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { type PeerName as InteropName, missing } from "../../interop/support/peers.ts";
import { Host } from "./host.ts";

/** The clients of ZooKeeper. */
const libraryNames = ["quorate", "curator", "kazoo", "bare socket", "hand-made"] as const;
export type LibraryName = (typeof libraryNames)[number] | "redlock" | "etcd3" | "pg";

const here = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
const curatorJars = ["curator-recipes", "curator-x-discovery", "slf4j-simple"]
  .map((name) => `/usr/share/java/${name}.jar`)
  .join(":");

/** Runs a module of this directory in its own process, on the built packages. */
export function nodeHost<Name extends string>(name: Name, module: string, ...flags: readonly string[]): Host<Name> {
  return new Host(name, execPath, [...flags, "--import", "tsx", here(module)]);
}

async function otherLocksHost(name: LibraryName): Promise<Host<LibraryName>> {
  return new Host(name, execPath, ["--import", "tsx", here("other-locks-host.ts"), name]);
}

async function compileCuratorHost(): Promise<string> {
  const classes = await mkdtemp(join(tmpdir(), "quorate-bench-"));
  process.once("exit", () => rmSync(classes, { recursive: true, force: true }));
  const sources = [
    "CuratorConsumer",
    "CuratorFleet",
    "CuratorHost",
    "CuratorOverload",
    "CuratorSync",
    "CuratorViews",
  ].map((name) => here(`../java/${name}.java`));
  await promisify(execFile)("javac", ["-d", classes, "-cp", curatorJars, ...sources]);
  return classes;
}

let curatorClasses: Promise<string> | undefined;

const starts: Readonly<Record<LibraryName, () => Promise<Host<LibraryName>>>> = {
  quorate: async () => nodeHost("quorate", "quorate-host.ts"),
  // Uses the JVM's default compiler and garbage collector, as most users do.
  async curator() {
    curatorClasses ??= compileCuratorHost();
    const flags = ["-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-Dzookeeper.sasl.client=false"];
    return new Host("curator", "java", [...flags, "-cp", `${await curatorClasses}:${curatorJars}`, "CuratorHost"]);
  },
  kazoo: async () => new Host("kazoo", "/usr/bin/python3", ["-B", here("../python/kazoo_host.py")]),
  "bare socket": async () => nodeHost("bare socket", "socket-host.ts"),
  "hand-made": async () => nodeHost("hand-made", "hand-made-host.ts"),
  redlock: () => otherLocksHost("redlock"),
  etcd3: () => otherLocksHost("etcd3"),
  pg: () => otherLocksHost("pg"),
};

const packaged: Readonly<Partial<Record<LibraryName, InteropName>>> = {
  curator: "the distribution's Curator",
  kazoo: "kazoo",
};

export interface Hosts extends AsyncDisposable {
  readonly all: readonly Host<LibraryName>[];
}

/** Starts each host at its first use, and keeps it running. */
export class HostPool implements AsyncDisposable {
  readonly #started = new Map<LibraryName, Hosts>();

  async get(names: readonly LibraryName[], onStart: (host: Host) => Promise<void>): Promise<Host<LibraryName>[]> {
    for (const name of names.filter((each) => !this.#started.has(each))) {
      const hosts = await startHosts([name]);
      this.#started.set(name, hosts);
      for (const host of hosts.all) await onStart(host);
    }
    return names.flatMap((name) => this.#started.get(name)?.all ?? []);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#started.values()].map((hosts) => hosts[Symbol.asyncDispose]()));
  }
}

/** Starts the hosts whose libraries are installed, and prints a warning for each of the others. */
export async function startHosts(names: readonly LibraryName[] = libraryNames): Promise<Hosts> {
  const all: Host<LibraryName>[] = [];
  for (const name of names) {
    const remedy = packaged[name] && missing(packaged[name]);
    if (remedy === undefined) all.push(await starts[name]());
    else console.warn(`${name} is not installed and is skipped; ${remedy}`);
  }
  return {
    all,
    async [Symbol.asyncDispose]() {
      await Promise.all(all.map((host) => host[Symbol.asyncDispose]()));
    },
  };
}
