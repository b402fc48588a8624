import type { LocalCluster } from "@quorate/testing";
import { type Command, Option } from "commander";
import { type CommandText, doing, plainCommand, type Run } from "../../cli/command.ts";
import { CommandError, ExitStatus, UsageError } from "../../cli/exit-status.ts";
import { loadTesting } from "../../cli/load-testing.ts";
import { parseCount, parsePort } from "../../cli/option-values.ts";
import {
  addDirectoryOption,
  countOfServers,
  type DirectoryOptions,
  openEnsemble,
  readyTimeout,
  showEnsemble,
  startMembers,
  turns,
  viewOf,
} from "./cluster.ts";
import { limitWarnings, voterWarnings } from "./warnings.ts";

interface Options extends DirectoryOptions {
  readonly nodes?: number;
  readonly observers?: number;
  readonly provider?: "docker" | "process";
  readonly image?: string;
  readonly port: number;
  readonly timeout: number;
}

const defaultNodes = 3;

export function up(): Command {
  const command = addDirectoryOption(
    plainCommand({
      name: "up",
      summary: "Set servers up on this machine and start them",
      details:
        "Writes zoo.cfg, myid and the directories of each member, starts them, and waits until each is what it should be and has served a write. What is there already is started again. They go on when this command ends: see stop and down. For development: all members on one machine fail with it.",
      examples: [
        ["ensemble up", "three voters, in Docker if it can run them, else as Java processes"],
        ["ensemble up --nodes 5 --observers 2 --provider process", "seven processes"],
        ["ensemble up --nodes 1 --port 2281 --dir ./zk", "one server, its files in ./zk"],
        ["ensemble down", "stop them and delete their files"],
      ],
    }),
  )
    .option("-n, --nodes <number>", `voting members (default: ${defaultNodes})`, parseCount)
    .option("--observers <number>", "members that do not vote (default: 0)", parseCount)
    .addOption(
      new Option("--provider <provider>", "without it, docker if it can run them, else process").choices([
        "docker",
        "process",
      ]),
    )
    .option("--image <image>", "for docker; without it, ZK_IMAGE, else zookeeper:3.9")
    .option("--port <port>", "client port of the first; the others take the next free ones", parsePort, 2181)
    .addOption(readyTimeout());
  return doing<[], Options>(command, async (run, _args, options) => {
    const { out } = run;
    const { LocalCluster: Standing } = await loadTesting();
    const known = await out.progress("looking for what is there", Standing.open(options.dir));
    if (known !== undefined) checkSame(known, options);
    const ensemble = known ?? (await out.progress("setting up", createEnsemble(Standing, options)));
    if (known === undefined && ensemble.insteadOfDocker !== undefined) out.warn(ensemble.insteadOfDocker);
    const ids = ensemble.members.map(({ id }) => id);
    const voters = ensemble.members.filter(({ role }) => role === "participant").length;
    // The user asked for a single server, so a warning would not help: all servers are on one machine anyway.
    for (const text of [...(voters === 1 ? [] : voterWarnings(voters)), ...(await limitWarnings())]) out.warn(text);
    try {
      await out.progress(`starting ${countOfServers(ids.length)}`, startMembers(run, ensemble, ids, options.timeout));
    } catch (error) {
      // An ensemble from before stays as it is, so that the user can look for the reason.
      if (known === undefined) await out.progress("removing what was set up", Standing.remove(options.dir));
      throw error;
    }
    const view = await out.progress("asking the members", viewOf(ensemble));
    await showEnsemble(run, ensemble, view);
    if (!out.isJson) tellWhatNext(run, ensemble);
    return view.quorum && view.asConfigured ? ExitStatus.ok : ExitStatus.no;
  });
}

function createEnsemble(Standing: typeof LocalCluster, options: Options): Promise<LocalCluster> {
  const { nodes = defaultNodes, observers = 0, provider, image, port, dir } = options;
  const run = process.env["QUORATE_TEST_RUN"];
  return Standing.create(dir, {
    nodes,
    observers,
    firstPort: port,
    ...(provider === undefined ? {} : { provider }),
    ...(image === undefined ? {} : { image }),
    ...(run === undefined ? {} : { labels: { "org.quorate.run": run } }),
  });
}

/** @throws CommandError if the options ask for another ensemble than the existing one */
function checkSame({ directory, members, provider }: LocalCluster, options: Options): void {
  const voters = members.filter(({ role }) => role === "participant").length;
  const isSame =
    (options.nodes ?? voters) === voters &&
    (options.observers ?? members.length - voters) === members.length - voters &&
    (options.provider ?? provider) === provider;
  if (isSame) return;
  const there = `${voters} voters, ${members.length - voters} observers, ${provider}`;
  throw new CommandError(
    `another ensemble is in ${directory} (${there}): quorate ensemble down first`,
    ExitStatus.conflict,
  );
}

function tellWhatNext({ out }: Run, { connectString }: LocalCluster): void {
  out.line();
  out.line(`export QUORATE_CONNECT=${connectString}`);
}

export function ensembleStatus(): Command {
  const command = addDirectoryOption(
    plainCommand({
      name: "status",
      summary: "Show what each server of this machine is",
      details: "Status 1 if there is no quorum, or a member is not what it was configured as.",
      examples: [["ensemble status", "role and address of each"]],
    }),
  );
  return doing<[], DirectoryOptions>(command, async (run, _args, { dir }) => {
    const ensemble = await run.out.progress("looking for the ensemble", openEnsemble(dir));
    const view = await run.out.progress("asking the members", viewOf(ensemble));
    await showEnsemble(run, ensemble, view);
    return view.quorum && view.asConfigured ? ExitStatus.ok : ExitStatus.no;
  });
}

interface Options extends DirectoryOptions {
  readonly timeout: number;
}

type Act = (run: Run, ensemble: LocalCluster, ids: readonly number[], options: Options) => Promise<void>;

export function start(): Command {
  return memberCommand(
    {
      name: "start",
      summary: "Start servers that were set up before",
      examples: [
        ["ensemble start", "all of them"],
        ["ensemble start 2", "one"],
      ],
    },
    (run, ensemble, ids, { timeout }) => startMembers(run, ensemble, ids, timeout),
  );
}

export function stop(): Command {
  return memberCommand(
    {
      name: "stop",
      summary: "Stop servers; their data stay",
      examples: [
        ["ensemble stop", "all of them"],
        ["ensemble stop 1 3", "two of them"],
      ],
    },
    async (_run, ensemble, ids) => {
      await Promise.all(ids.map((id) => ensemble.stop(id)));
    },
  );
}

export function restart(): Command {
  return memberCommand(
    {
      name: "restart",
      summary: "Restart servers one after the other",
      details:
        "A rolling restart: the next one only when all serve again, so that three or more stay available. What has stopped comes first, the leader last.",
      examples: [
        ["ensemble restart", "all of them"],
        ["ensemble restart 2", "one"],
      ],
    },
    async (run, ensemble, ids, { timeout }) => {
      for (const together of turns(await ensemble.status(), ids)) {
        run.signal.throwIfAborted();
        await Promise.all(together.map((id) => ensemble.stop(id)));
        await startMembers(run, ensemble, together, timeout);
        for (const id of together) run.out.note(`member ${id} is back`);
      }
    },
  );
}

function memberCommand(text: CommandText, act: Act): Command {
  const command = addDirectoryOption(
    plainCommand({ ...text, arguments: [["[id...]", "members; default all"]] }),
  ).addOption(readyTimeout());
  return doing<[string[]], Options>(command, async (run, [given], options) => {
    const { out } = run;
    const ensemble = await out.progress("looking for the ensemble", openEnsemble(options.dir));
    const known = ensemble.members.map(({ id }) => id);
    const ids = given.length === 0 ? known : given.map(Number);
    for (const [index, id] of ids.entries()) {
      if (!known.includes(id)) throw new UsageError(`no member ${given[index]}: there are ${known.join(", ")}`);
    }
    await out.progress(`${text.name}: ${countOfServers(ids.length)}`, act(run, ensemble, ids, options));
    await showEnsemble(run, ensemble, await out.progress("asking the members", viewOf(ensemble)));
  });
}

export function down(): Command {
  const command = addDirectoryOption(
    plainCommand({
      name: "down",
      summary: "Stop the servers of this machine and delete their files",
      details:
        "Their data are gone then; stop keeps them. Other files in the directory are left alone. Without effect if there is none.",
      examples: [["ensemble down", "all of it"]],
    }),
  );
  return doing<[], DirectoryOptions>(command, async ({ out }, _args, { dir }) => {
    const { LocalCluster: Standing } = await loadTesting();
    const removed = await out.progress("stopping the servers and deleting their files", Standing.remove(dir));
    out.result({ directory: dir, removed }, () =>
      out.line(removed ? `removed the ensemble of ${dir}` : `no ensemble in ${dir}`),
    );
  });
}
