import { Command } from "commander";
import { addExamples } from "../../cli/command.ts";
import { config } from "./config.ts";
import { down, ensembleStatus, restart, start, stop, up } from "./local.ts";

/*
 * `quorate ensemble up` starts development servers. They run in containers if Docker and the npm package
 * `testcontainers` are available. Otherwise they run as processes, which need Java and ZooKeeper's jars. The servers
 * listen only on loopback, on consecutive ports from `--port` (default 2181). The command fails if one of those ports
 * is in use, or if an option differs from the existing ensemble. `ensemble stop` keeps the servers' data, and
 * `ensemble down` deletes it. If your home directory is not writable, pass `--dir` or set `XDG_STATE_HOME`.
 */

export function ensemble(): Command {
  const command = new Command("ensemble")
    .summary("Run a local ensemble, or generate production configuration")
    .description(
      "Run ZooKeeper servers on this machine for development, as containers or Java processes, or generate configuration files for production machines.",
    );
  for (const sub of [up(), ensembleStatus(), start(), stop(), restart(), down(), config()]) command.addCommand(sub);
  return addExamples(command, [
    ["ensemble up", "start three servers on this machine"],
    ["ensemble stop 1", "test your program with one server down"],
    ["ensemble down", "stop the servers and delete their files"],
    ["ensemble config --server zk1 zk2 zk3", "generate files for three machines"],
  ]);
}
