import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { UnsupportedError } from "@quorate/core";
import type { Backend } from "../backend.ts";
import { PortReservation } from "../free-ports.ts";
import { extraFiles, jvmOptions, loopback, type MemberLayout, type PeerAddress, zooCfg } from "../member-files.ts";
import type { EnsemblePlan, MemberPlan } from "../options.ts";
import { Watchdog } from "../watchdog.ts";
import type { JavaRuntime } from "./java-runtime.ts";
import { type ProcessCommand, ProcessMember } from "./member.ts";
import { PeerLinks, type PeerPorts } from "./peer-links.ts";

/** Starts every member as a local process. Cleans up if that fails. */
export async function startProcessBackend(plan: EnsemblePlan, runtime: JavaRuntime): Promise<Backend> {
  const directory = await mkdtemp(join(tmpdir(), "quorate-ensemble-"));
  const backend = new ProcessBackend(directory);
  try {
    await backend.start(plan, runtime);
    return backend;
  } catch (error) {
    await backend.dispose();
    throw error;
  }
}

class ProcessBackend implements Backend {
  readonly provider = "process";
  readonly members = new Map<number, ProcessMember>();
  readonly #directory: string;
  readonly #ports = new PortReservation();
  readonly #watchdog: Watchdog<Leftovers>;
  #links: PeerLinks | undefined;

  constructor(directory: string) {
    this.#directory = directory;
    this.#watchdog = new Watchdog(removeLeftovers, this.#leftovers);
  }

  async start(plan: EnsemblePlan, runtime: JavaRuntime): Promise<void> {
    const peerPorts = new Map<number, PeerPorts>();
    for (const { id } of plan.members) {
      const [quorumPort = 0, electionPort = 0] = await this.#ports.take(2);
      peerPorts.set(id, { quorumPort, electionPort });
    }
    if (canBeCutOff(plan)) this.#links = await PeerLinks.open(peerPorts);
    for (const member of plan.members) await this.#prepare(plan, member, peerPorts, runtime);
    for (const member of this.members.values()) await member.start();
  }

  async partition(ids: ReadonlySet<number>): Promise<void> {
    if (this.#links === undefined) {
      throw new UnsupportedError(
        "the process provider cannot partition an ensemble with reconfigEnabled or sslQuorum, because its members bypass the proxies between them; use the docker provider",
      );
    }
    this.#links.partition(ids);
  }

  async dispose(): Promise<void> {
    try {
      await Promise.all([...this.members.values()].map((member) => member.kill()));
      await this.#links?.close();
      await this.#ports[Symbol.asyncDispose]();
      await rm(this.#directory, { recursive: true, force: true });
    } finally {
      await this.#watchdog.dismiss();
    }
  }

  get #leftovers(): Leftovers {
    return { directory: this.#directory, pids: [...this.members.values()].flatMap(({ pid }) => pid ?? []) };
  }

  async #prepare(
    plan: EnsemblePlan,
    member: MemberPlan,
    peerPorts: ReadonlyMap<number, PeerPorts>,
    runtime: JavaRuntime,
  ): Promise<void> {
    const home = join(this.#directory, String(member.id));
    const [clientPort = 0, securePort = 0] = await this.#ports.take(2);
    const layout: MemberLayout = {
      confDir: join(home, "conf"),
      dataDir: join(home, "data"),
      dataLogDir: join(home, "datalog"),
      clientPort,
      securePort,
      address: loopback,
    };
    for (const path of [layout.confDir, layout.dataDir, layout.dataLogDir]) await mkdir(path, { recursive: true });
    const config = join(layout.confDir, "zoo.cfg");
    await writeFile(config, zooCfg(plan, member, layout, this.#peersOf(member, plan, peerPorts)));
    await writeFile(join(layout.dataDir, "myid"), `${member.id}\n`);
    for (const [name, content] of extraFiles(plan, layout)) await writeFile(join(layout.confDir, name), content);
    const commandBy = ({ java, classPath }: JavaRuntime): ProcessCommand => ({
      program: java,
      args: [
        "-Xmx128m",
        ...jvmOptions(plan, layout),
        "-cp",
        classPath,
        "org.apache.zookeeper.server.quorum.QuorumPeerMain",
        config,
      ],
      logFile: join(home, "log"),
    });
    const ports = { client: clientPort, secure: securePort };
    const onPidChange = (): void => this.#watchdog.update(this.#leftovers);
    this.members.set(member.id, new ProcessMember(member.id, runtime, commandBy, ports, onPidChange));
  }

  /** The ensemble, as this member sees it. */
  #peersOf(member: MemberPlan, plan: EnsemblePlan, peerPorts: ReadonlyMap<number, PeerPorts>): readonly PeerAddress[] {
    return plan.members.map(({ id, role }) => {
      const ports = this.#links?.portsFor(member.id, id) ?? peerPorts.get(id) ?? { quorumPort: 0, electionPort: 0 };
      return { id, role, host: loopback, ...ports };
    });
  }
}

interface Leftovers {
  readonly directory: string;
  /** Only running members, because the system reuses the pid of a process that has exited. */
  readonly pids: readonly number[];
}

/** Runs in the watchdog: see `CleanUp`. */
function removeLeftovers(load: NodeJS.Require, { directory, pids }: Leftovers): Promise<void> {
  for (const pid of pids) {
    try {
      process.kill(pid, "SIGKILL");
    } catch {
      // The signal that ended the owner has ended this member too.
    }
  }
  const files = load("node:fs/promises") as typeof import("node:fs/promises");
  return files.rm(directory, { recursive: true, force: true, maxRetries: 10 });
}

/** Reconfiguration distributes the members' real addresses, and quorum TLS does not work through the proxies. */
function canBeCutOff(plan: EnsemblePlan): boolean {
  return plan.config["reconfigEnabled"] !== "true" && plan.config["sslQuorum"] !== "true";
}
