import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Command } from "commander";
import { plainCommand, setAction } from "../../cli/command.ts";
import { UsageError } from "../../cli/exit-status.ts";
import { loadTesting } from "../../cli/load-testing.ts";
import { parseCount, parsePort } from "../../cli/option-values.ts";
import { replaceFile } from "../../cli/replace-file.ts";
import type { Run } from "../../cli/run.ts";
import {
  checkPlan,
  isPort,
  type MachineFiles,
  type ProductionPlan,
  parseServers,
  planWarnings,
  productionFiles,
} from "./production-files.ts";
import { clockWarnings, limitWarnings, shareDisk, sharedDiskWarning, voterWarnings } from "./warnings.ts";

interface Options {
  readonly server?: readonly string[];
  readonly observer?: readonly string[];
  readonly dataDir: string;
  readonly logDir?: string;
  readonly clientPort: number;
  readonly tickTime: number;
  readonly initLimit: number;
  readonly syncLimit: number;
  readonly out: string;
  readonly force?: true;
}

export function config(): Command {
  const command = plainCommand({
    name: "config",
    summary: "Generate zoo.cfg and myid for production machines",
    details:
      "Writes one directory per machine, named after its id and host, and starts nothing. Ids follow the order of --server, so keep that order stable. Each member needs its own host, which the others can reach. Warns about common mistakes: an even number of voters, one disk for both log and snapshots, limits that are too low, and, on this machine, an unsynchronized clock or a low open file limit.",
    examples: [
      ["ensemble config --server zk1:2888:3888 zk2:2888:3888 zk3:2888:3888", "write to ./zookeeper-config"],
      ["ensemble config --server zk1 zk2 zk3 --log-dir /wal/zookeeper --out ./zk", "put the log on its own disk"],
    ],
  })
    .option("--server <host:port:port...>", "voting members; the ports default to 2888:3888")
    .option("--observer <host:port:port...>", "non-voting members, numbered after the voters")
    .option("--data-dir <directory>", "directory for snapshots and myid", "/var/lib/zookeeper")
    .option("--log-dir <directory>", "directory for the transaction log; log/ under --data-dir if omitted")
    .option("--client-port <port>", "port for client connections", parsePort, 2181)
    .option("--tick-time <ms>", "length of a tick, in milliseconds", parseCount, 2000)
    .option("--init-limit <ticks>", "time for a follower to connect and sync", parseCount, 10)
    .option("--sync-limit <ticks>", "time after which a silent follower is dropped", parseCount, 5)
    .option("-o, --out <directory>", "output directory", "zookeeper-config")
    .option("--force", "overwrite existing files");
  return setAction<[], Options>(command, async (run, _args, options) => {
    const plan = planOf(options);
    checkPlan(plan);
    const voters = plan.servers.filter(({ role }) => role === "participant").length;
    const warnings = [
      ...voterWarnings(voters),
      ...planWarnings(plan),
      ...((await shareDisk(plan.dataDir, plan.dataLogDir)) ? [`${sharedDiskWarning} (checked on this machine)`] : []),
      ...(await run.out.progress("checking the local clock", clockWarnings())),
      ...(await limitWarnings()),
    ];
    const { formatZooCfg, recommendedSettings } = await loadTesting();
    const machines = productionFiles(plan, recommendedSettings, formatZooCfg);
    const written = await writeMachines(machines, options);
    show(run, plan, machines, written, warnings);
  });
}

function planOf(options: Options): ProductionPlan {
  const { server = [], observer = [], dataDir, logDir = join(options.dataDir, "log") } = options;
  if (server.length === 0)
    throw new UsageError("--server is required, for example: --server zk1:2888:3888 zk2:2888:3888 zk3:2888:3888");
  if (!isPort(options.clientPort))
    throw new UsageError(`--client-port must be from 1 to 65535, got ${options.clientPort}`);
  const voters = parseServers(server, "participant", 1);
  const servers = [...voters, ...parseServers(observer, "observer", voters.length + 1)];
  return {
    servers,
    dataDir,
    dataLogDir: logDir,
    clientPort: options.clientPort,
    tickTimeMs: options.tickTime,
    initLimit: options.initLimit,
    syncLimit: options.syncLimit,
  };
}

/** @throws UsageError if a file exists and `--force` is not set */
async function writeMachines(machines: readonly MachineFiles[], { out, force }: Options): Promise<string[]> {
  const written: string[] = [];
  for (const { id, host, zooCfg, myid } of machines) {
    const directory = join(out, `${id}-${host.replace(/[^\w.-]/g, "_")}`);
    await mkdir(directory, { recursive: true });
    for (const [name, content] of [
      ["zoo.cfg", zooCfg],
      ["myid", myid],
    ] as const) {
      const file = join(directory, name);
      const writing = force === true ? replaceFile(file, content) : writeFile(file, content, { flag: "wx" });
      await writing.catch((cause: NodeJS.ErrnoException) => {
        throw cause.code === "EEXIST"
          ? new UsageError(`${file} already exists; use --force to overwrite it`, { cause })
          : cause;
      });
      written.push(file);
    }
  }
  return written;
}

function show(
  { out }: Run,
  plan: ProductionPlan,
  machines: readonly MachineFiles[],
  files: readonly string[],
  warnings: readonly string[],
): void {
  const connectString = machines.map(({ host }) => `${host}:${plan.clientPort}`).join(",");
  if (!out.isJson) for (const text of warnings) out.warn(text);
  out.result({ connectString, files, warnings }, () => {
    for (const file of files) out.line(file);
    out.line();
    out.line("On each machine:");
    out.line("  1. copy zoo.cfg to ZooKeeper's conf directory");
    out.line(`  2. copy myid to ${plan.dataDir}, and create ${plan.dataLogDir}`);
    out.line("  3. enable NTP, and start ZooKeeper: bin/zkServer.sh start");
    out.line("Then check the servers and their clocks:");
    out.line(`  quorate status --connect ${connectString}`);
    out.line(`  quorate doctor --connect ${connectString}`);
  });
}
