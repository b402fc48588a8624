import { Command } from "commander";
import { addExamples } from "../../cli/command.ts";
import { config } from "./config.ts";
import { down, ensembleStatus, restart, start, stop, up } from "./local.ts";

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
