import { Command } from "commander";
import { addExamples } from "../../cli/command.ts";
import { configHistory, getConfig, watchConfig } from "./read.ts";
import { editConfig, rollbackConfig, setConfig } from "./write.ts";

export function config(): Command {
  const command = new Command("config")
    .summary("Configuration: read, change, follow, take back")
    .description(
      "Configuration in one znode: what does not parse is refused before it is written, and the last versions are kept beside it, as @quorate/config keeps them. Applications follow it with ConfigWatcher.",
    );
  const subs = [getConfig(), setConfig(), editConfig(), watchConfig(), configHistory(), rollbackConfig()];
  for (const sub of subs) command.addCommand(sub);
  return addExamples(command, [
    ["config set /config/app '{\"limit\":10}'", "what applications read"],
    ["config watch /config/app", "every change, until Ctrl-C"],
    ["config rollback /config/app 3", "take it back"],
  ]);
}
