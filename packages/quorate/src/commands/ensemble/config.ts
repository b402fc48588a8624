import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Command } from "commander";
import type { Run } from "../../cli/command.ts";
import { doing, plainCommand } from "../../cli/command.ts";
import { UsageError } from "../../cli/exit-status.ts";
import { loadTesting } from "../../cli/load-testing.ts";
import { parseCount, parsePort } from "../../cli/option-values.ts";
import {
  checkDistinct,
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
    summary: "Write zoo.cfg and myid for production machines",
    details:
      "One directory for each machine, named by its number and host; nothing is started. The order of --server gives the numbers, so keep it. Warns about what is known to go wrong: an even number of voters, one disk for log and snapshots, limits too small, and, about the machine it runs on, an unsynchronised clock and too few open files.",
    examples: [
      ["ensemble config --server zk1:2888:3888 zk2:2888:3888 zk3:2888:3888", "into ./zookeeper-config"],
      ["ensemble config --server zk1 zk2 zk3 --log-dir /wal/zookeeper --out ./zk", "log on a disk of its own"],
    ],
  })
    .option("--server <host:port:port...>", "voting members; the ports default to 2888:3888")
    .option("--observer <host:port:port...>", "members that do not vote; numbered after the voters")
    .option("--data-dir <directory>", "for snapshots and myid", "/var/lib/zookeeper")
    .option("--log-dir <directory>", "for the transaction log; without it, log below --data-dir")
    .option("--client-port <port>", "where clients connect", parsePort, 2181)
    .option("--tick-time <ms>", "ZooKeeper's unit of time, milliseconds", parseCount, 2000)
    .option("--init-limit <ticks>", "for followers to connect and load", parseCount, 10)
    .option("--sync-limit <ticks>", "of silence after which a follower is given up", parseCount, 5)
    .option("-o, --out <directory>", "where to write", "zookeeper-config")
    .option("--force", "overwrite what is there");
  return doing<[], Options>(command, async (run, _args, options) => {
    const plan = planOf(options);
    const voters = plan.servers.filter(({ role }) => role === "participant").length;
    const warnings = [
      ...voterWarnings(voters),
      ...planWarnings(plan),
      ...((await shareDisk(plan.dataDir, plan.dataLogDir)) ? [`${sharedDiskWarning} (as seen on this machine)`] : []),
      ...(await run.out.progress("looking at this machine's clock", clockWarnings())),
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
    throw new UsageError("name the voting members: --server zk1:2888:3888 zk2:2888:3888 zk3:2888:3888");
  if (!isPort(options.clientPort)) throw new UsageError(`--client-port ${options.clientPort} is no port`);
  const voters = parseServers(server, "participant", 1);
  const servers = [...voters, ...parseServers(observer, "observer", voters.length + 1)];
  checkDistinct(servers);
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

/** @throws UsageError instead of overwriting a file */
async function writeMachines(machines: readonly MachineFiles[], { out, force }: Options): Promise<string[]> {
  const flag = force === true ? "w" : "wx";
  const written: string[] = [];
  for (const { id, host, zooCfg, myid } of machines) {
    const directory = join(out, `${id}-${host.replace(/[^\w.-]/g, "_")}`);
    await mkdir(directory, { recursive: true });
    for (const [name, content] of [
      ["zoo.cfg", zooCfg],
      ["myid", myid],
    ] as const) {
      const file = join(directory, name);
      await writeFile(file, content, { flag }).catch((cause: NodeJS.ErrnoException) => {
        throw cause.code === "EEXIST"
          ? new UsageError(`${file} is there already: --force to overwrite`, { cause })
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
    out.line("  1. put zoo.cfg into ZooKeeper's conf directory");
    out.line(`  2. put myid into ${plan.dataDir}, and make ${plan.dataLogDir}`);
    out.line("  3. let its clock follow NTP, and start ZooKeeper: bin/zkServer.sh start");
    out.line(`Then: quorate status --connect ${connectString}`);
    out.line(`      quorate doctor --connect ${connectString}   # compares their clocks too`);
  });
}
