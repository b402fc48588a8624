import { Command } from "commander";
import { addExamples } from "../../cli/command.ts";
import { config } from "./config.ts";
import { down, ensembleStatus, restart, start, stop, up } from "./local.ts";

export function ensemble(): Command {
  const command = new Command("ensemble")
    .summary("Set up ZooKeeper servers: on this machine, or files for others")
    .description(
      "Set up ZooKeeper servers: on this machine for development, in containers or as processes, or the configuration files of production machines.",
    );
  for (const sub of [up(), ensembleStatus(), start(), stop(), restart(), down(), config()]) command.addCommand(sub);
  return addExamples(command, [
    ["ensemble up", "three servers on this machine"],
    ["ensemble stop 1", "see what your program does without one of them"],
    ["ensemble down", "stop them and delete their files"],
    ["ensemble config --server zk1 zk2 zk3", "files for three machines"],
  ]);
}
