import type { LocalCluster } from "@quorate/testing";
import type { Command } from "commander";
import { addDirectoryOption, type DirectoryOptions, openEnsemble } from "../../ensemble/directory.ts";
import { showEnsemble, viewOf } from "../../ensemble/show.ts";
import { countOfServers, readyTimeout, startMembers, turns } from "../../ensemble/start.ts";
import { type CommandText, doing, plainCommand } from "../../shared/command.ts";
import { UsageError } from "../../shared/exit-status.ts";
import type { Run } from "../../shared/run.ts";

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
