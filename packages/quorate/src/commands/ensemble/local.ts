import { awaitAll } from "@quorate/core/internal";
import type { LocalCluster } from "@quorate/testing";
import { type Command, Option } from "commander";
import { type CommandText, plainCommand, setAction } from "../../cli/command.ts";
import { CommandError, ExitStatus, UsageError } from "../../cli/exit-status.ts";
import { loadTesting } from "../../cli/load-testing.ts";
import { parseCount, parsePort } from "../../cli/option-values.ts";
import type { Run } from "../../cli/run.ts";
import {
  addDirectoryOption,
  countOfServers,
  type DirectoryOptions,
  openEnsemble,
  readyTimeout,
  restartBatches,
  showEnsemble,
  startMembers,
  viewOf,
} from "./cluster.ts";
import { limitWarnings, voterWarnings } from "./warnings.ts";

interface Options extends DirectoryOptions {
  readonly nodes?: number;
  readonly observers?: number;
  readonly provider?: "docker" | "process";
  readonly image?: string;
  readonly port?: number;
  readonly timeout: number;
}

const defaultNodes = 3;

export function up(): Command {
  const command = addDirectoryOption(
    plainCommand({
      name: "up",
      summary: "Create and start an ensemble on this machine",
      details:
        "Writes each member's zoo.cfg, myid and directories, starts the members, and waits until each has its configured role and has served a write. An existing ensemble is started again. The servers keep running after this command exits; see stop and down. For development only: all members share one machine, and listen only on loopback.",
      examples: [
        ["ensemble up", "three voters, in Docker if available, otherwise as Java processes"],
        ["ensemble up --nodes 5 --observers 2 --provider process", "seven processes"],
        ["ensemble up --nodes 1 --port 2281 --dir ./zk", "one server, with its files in ./zk"],
        ["ensemble down", "stop the servers and delete their files"],
      ],
    }),
  )
    .option("-n, --nodes <number>", `voting members (default: ${defaultNodes})`, parseCount)
    .option("--observers <number>", "non-voting members (default: 0)", parseCount)
    .addOption(
      new Option("--provider <provider>", "how to run the servers; docker if available, otherwise process").choices([
        "docker",
        "process",
      ]),
    )
    .option("--image <image>", "Docker image; falls back to ZK_IMAGE, then zookeeper:3.9")
    .option("--port <port>", "first of the servers' consecutive client ports (default: 2181)", parsePort)
    .addOption(readyTimeout());
  return setAction<[], Options>(command, async (run, _args, options) => {
    const { out } = run;
    const { LocalCluster: Cluster } = await loadTesting();
    const known = await out.progress("checking for an existing ensemble", Cluster.open(options.dir));
    if (known !== undefined) checkSame(known, options);
    const ensemble = known ?? (await out.progress("setting up", createEnsemble(Cluster, options)));
    if (known === undefined && ensemble.insteadOfDocker !== undefined) out.warn(ensemble.insteadOfDocker);
    const ids = ensemble.members.map(({ id }) => id);
    const voters = ensemble.members.filter(({ role }) => role === "participant").length;
    // Do not warn about a single server: it was requested explicitly, and a local ensemble has no redundancy anyway.
    for (const text of [...(voters === 1 ? [] : voterWarnings(voters)), ...(await limitWarnings())]) out.warn(text);
    try {
      await out.progress(`starting ${countOfServers(ids.length)}`, startMembers(run, ensemble, ids, options.timeout));
    } catch (error) {
      // Keep an ensemble that already existed, so that the user can investigate.
      if (known === undefined) await out.progress("cleaning up", Cluster.remove(options.dir));
      throw error;
    }
    const view = await out.progress("querying the members", viewOf(ensemble));
    await showEnsemble(run, ensemble, view);
    if (!out.isJson) printConnectString(run, ensemble);
    return view.quorum && view.asConfigured ? ExitStatus.ok : ExitStatus.no;
  });
}

function createEnsemble(Cluster: typeof LocalCluster, options: Options): Promise<LocalCluster> {
  const { nodes = defaultNodes, observers = 0, provider, image, port, dir } = options;
  const run = process.env["QUORATE_TEST_RUN"];
  return Cluster.create(dir, {
    nodes,
    observers,
    firstPort: port,
    ...(provider === undefined ? {} : { provider }),
    ...(image === undefined ? {} : { image }),
    ...(run === undefined ? {} : { labels: { "org.quorate.run": run } }),
  });
}

/** @throws CommandError if the options conflict with the existing ensemble */
function checkSame({ directory, members, provider, image }: LocalCluster, options: Options): void {
  const voters = members.filter(({ role }) => role === "participant").length;
  const port = members[0]?.clientPort;
  const isSame =
    (options.nodes ?? voters) === voters &&
    (options.observers ?? members.length - voters) === members.length - voters &&
    (options.provider ?? provider) === provider &&
    (options.port ?? port) === port &&
    (options.image ?? image) === image;
  if (isSame) return;
  const there = `${voters} voters, ${members.length - voters} observers, ${provider}, port ${port}${image === undefined ? "" : `, ${image}`}`;
  throw new CommandError(
    `a different ensemble exists in ${directory} (${there}); run 'quorate ensemble down' first`,
    ExitStatus.conflict,
  );
}

function printConnectString({ out }: Run, { connectString }: LocalCluster): void {
  out.line();
  out.line(`export QUORATE_CONNECT=${connectString}`);
}

export function ensembleStatus(): Command {
  const command = addDirectoryOption(
    plainCommand({
      name: "status",
      summary: "Show the state of each local server",
      details: "Exits with status 1 if there is no quorum, or a member is not in its configured role.",
      examples: [["ensemble status", "role and address of each server"]],
    }),
  );
  return setAction<[], DirectoryOptions>(command, async (run, _args, { dir }) => {
    const ensemble = await run.out.progress("opening the ensemble", openEnsemble(dir));
    const view = await run.out.progress("querying the members", viewOf(ensemble));
    await showEnsemble(run, ensemble, view);
    return view.quorum && view.asConfigured ? ExitStatus.ok : ExitStatus.no;
  });
}

interface MemberOptions extends DirectoryOptions {
  readonly timeout: number;
}

type Act = (run: Run, ensemble: LocalCluster, ids: readonly number[], options: MemberOptions) => Promise<void>;

export function start(): Command {
  return memberCommand(
    {
      name: "start",
      summary: "Start stopped servers",
      examples: [
        ["ensemble start", "all servers"],
        ["ensemble start 2", "server 2"],
      ],
    },
    (run, ensemble, ids, { timeout }) => startMembers(run, ensemble, ids, timeout),
  );
}

export function stop(): Command {
  return memberCommand(
    {
      name: "stop",
      summary: "Stop servers, keeping their data",
      examples: [
        ["ensemble stop", "all servers"],
        ["ensemble stop 1 3", "servers 1 and 3"],
      ],
    },
    async (_run, ensemble, ids) => {
      await awaitAll(ids.map((id) => ensemble.stop(id)));
    },
  );
}

export function restart(): Command {
  return memberCommand(
    {
      name: "restart",
      summary: "Restart servers one at a time",
      details:
        "A rolling restart: waits until all servers are serving before it restarts the next, so an ensemble of three or more stays available. Stopped servers go first, the leader last.",
      examples: [
        ["ensemble restart", "all servers"],
        ["ensemble restart 2", "server 2"],
      ],
    },
    async (run, ensemble, ids, { timeout }) => {
      for (const together of restartBatches(await ensemble.status(), ids)) {
        run.signal.throwIfAborted();
        await awaitAll(together.map((id) => ensemble.stop(id)));
        await startMembers(run, ensemble, together, timeout);
        for (const id of together) run.out.note(`member ${id} restarted`);
      }
    },
  );
}

function memberCommand(text: CommandText, act: Act): Command {
  const command = addDirectoryOption(
    plainCommand({ ...text, arguments: [["[id...]", "member ids; all if omitted"]] }),
  ).addOption(readyTimeout());
  return setAction<[string[]], MemberOptions>(command, async (run, [given], options) => {
    const { out } = run;
    const ensemble = await out.progress("opening the ensemble", openEnsemble(options.dir));
    const known = ensemble.members.map(({ id }) => id);
    const ids = given.length === 0 ? known : given.map(Number);
    for (const [index, id] of ids.entries()) {
      if (!known.includes(id))
        throw new UsageError(`unknown member ${given[index]}; expected one of ${known.join(", ")}`);
    }
    await out.progress(`${text.name}: ${countOfServers(ids.length)}`, act(run, ensemble, ids, options));
    await showEnsemble(run, ensemble, await out.progress("querying the members", viewOf(ensemble)));
  });
}

export function down(): Command {
  const command = addDirectoryOption(
    plainCommand({
      name: "down",
      summary: "Stop the local servers and delete their files",
      details:
        "Deletes the servers' data; use stop to keep it. Other files in the directory are left alone. Does nothing if there is no ensemble.",
      examples: [["ensemble down", "remove the ensemble"]],
    }),
  );
  return setAction<[], DirectoryOptions>(command, async ({ out }, _args, { dir }) => {
    const { LocalCluster: Cluster } = await loadTesting();
    const removed = await out.progress("stopping the servers and deleting their files", Cluster.remove(dir));
    out.result({ directory: dir, removed }, () =>
      out.line(removed ? `removed the ensemble in ${dir}` : `no ensemble in ${dir}`),
    );
  });
}
