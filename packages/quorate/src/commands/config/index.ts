import { Command } from "commander";
import { addExamples } from "../../cli/command.ts";
import { diffConfig } from "./diff.ts";
import { configHistory, getConfig, watchConfig } from "./read.ts";
import { configStatus } from "./rollout.ts";
import { editConfig, rollbackConfig, setConfig } from "./write.ts";

/*
 * `config set`, `edit` and `rollback` write a new version, and reject an ephemeral znode. With `--json`, they print
 * `path`, `version`, `mzxid`, `author` and `time`. Only `config get`, `watch` and `history` add the `text`. If a write
 * keeps no history because Spring or Kafka uses the path, the output also has `"history": false`.
 *
 * `config get` fails with status 8 if the text does not parse. `--format text` prints it anyway.
 *
 * `config diff` compares two versions, or the current version with a file. `--json` prints `path`, `from`, `to`,
 * `equal` and `diff`.
 *
 * `config history` and `config rollback` also work for a deleted znode.
 *
 * A recreated znode repeats its version numbers. `config rollback` and `config diff` fail with status 2 if several
 * versions have the given number, and list their mzxids. Pass one of those mzxids instead of the version number, such
 * as `0x1a4`.
 */

export function config(): Command {
  const command = new Command("config")
    .summary("Read, write, watch and roll back configuration")
    .description(
      "Manage a configuration stored in one znode. Text that does not parse is rejected before it is written, and recent versions are kept in the history format of @quorate/config. Applications watch it with ConfigWatcher.",
    );
  const subs = [
    getConfig(),
    setConfig(),
    editConfig(),
    watchConfig(),
    configHistory(),
    diffConfig(),
    rollbackConfig(),
    configStatus(),
  ];
  for (const sub of subs) command.addCommand(sub);
  return addExamples(command, [
    ["config set /config/app '{\"limit\":10}'", "write a new version"],
    ["config watch /config/app", "print each change until Ctrl-C"],
    ["config diff /config/app 3", "show what changed since version 3"],
    ["config rollback /config/app 3", "restore version 3"],
  ]);
}
