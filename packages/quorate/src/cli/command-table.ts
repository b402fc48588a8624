import type { CommandGroup } from "./program.ts";

export const commandGroups: readonly CommandGroup[] = [
  {
    title: "Tree:",
    commands: [
      {
        name: "ls",
        summary: "List the children of a znode",
        load: async () => (await import("../commands/ls.ts")).ls(),
      },
      {
        name: "tree",
        summary: "Print a subtree",
        load: async () => (await import("../commands/tree.ts")).tree(),
      },
      { name: "get", summary: "Print a znode's data", load: async () => (await import("../commands/get.ts")).get() },
      { name: "set", summary: "Write a znode's data", load: async () => (await import("../commands/set.ts")).set() },
      { name: "create", summary: "Create a znode", load: async () => (await import("../commands/create.ts")).create() },
      { name: "delete", summary: "Delete a znode", load: async () => (await import("../commands/delete.ts")).remove() },
      {
        name: "stat",
        summary: "Show a znode's metadata",
        load: async () => (await import("../commands/stat.ts")).stat(),
      },
      {
        name: "acl",
        summary: "Show or replace a znode's access control list",
        load: async () => (await import("../commands/acl.ts")).acl(),
      },
      {
        name: "watch",
        summary: "Print changes to a znode and its descendants",
        load: async () => (await import("../commands/watch.ts")).watch(),
      },
      {
        name: "shell",
        summary: "Run commands interactively in one session",
        load: async () => (await import("../commands/shell/index.ts")).shell(commandGroups),
      },
      {
        name: "export",
        summary: "Export a subtree as JSON",
        load: async () => (await import("../commands/export.ts")).exportTree(),
      },
      {
        name: "import",
        summary: "Create or update a subtree from JSON",
        load: async () => (await import("../commands/import.ts")).importTree(),
      },
    ],
  },
  {
    title: "Recipes:",
    commands: [
      {
        name: "lock",
        summary: "Run a command while holding a lock",
        load: async () => (await import("../commands/lock.ts")).lock(),
      },
      {
        name: "locks",
        summary: "Show the holders and waiters of locks",
        load: async () => (await import("../commands/locks/index.ts")).locks(),
      },
      {
        name: "unlock",
        summary: "Ask a lock's holder to release it, or delete the holder's znode",
        load: async () => (await import("../commands/unlock/index.ts")).unlock(),
      },
      {
        name: "lead",
        summary: "Run a command as the elected leader",
        load: async () => (await import("../commands/lead.ts")).lead(),
      },
      {
        name: "leader",
        summary: "Show the leader and the other candidates of an election",
        load: async () => (await import("../commands/leader.ts")).leader(),
      },
      {
        name: "shards",
        summary: "Show the owner of each shard",
        load: async () => (await import("../commands/shards.ts")).shards(),
      },
      {
        name: "register",
        summary: "Register a service while a command runs",
        load: async () => (await import("../commands/register.ts")).register(),
      },
      {
        name: "services",
        summary: "Show services, or drain an instance",
        load: async () => (await import("../commands/services.ts")).services(),
      },
      {
        name: "config",
        summary: "Read, write, watch and roll back configuration",
        load: async () => (await import("../commands/config/index.ts")).config(),
      },
      {
        name: "queue",
        summary: "Add, process and inspect the items of a work queue",
        load: async () => (await import("../commands/queue/index.ts")).queue(),
      },
      {
        name: "schedule",
        summary: "Run a scheduled command once across all machines, or show a schedule",
        load: async () => (await import("../commands/schedule.ts")).schedule(),
      },
      {
        name: "counter",
        summary: "Read, increment and set an atomic counter",
        load: async () => (await import("../commands/counter.ts")).counter(),
      },
      {
        name: "alive",
        summary: "List the live members of a group",
        load: async () => (await import("../commands/alive.ts")).alive(),
      },
    ],
  },
  {
    title: "Servers:",
    commands: [
      {
        name: "demo",
        summary: "Run a demo of locks, leader election, configuration and discovery",
        load: async () => (await import("../commands/demo/index.ts")).demo(),
      },
      {
        name: "dev",
        summary: "Run an in-memory development server; needs only Node.js",
        load: async () => (await import("../commands/dev.ts")).dev(),
      },
      {
        name: "ui",
        summary: "Open a live dashboard of locks, leaders, services, queues and configuration",
        load: async () => (await import("../commands/ui/index.ts")).ui(),
      },
      {
        name: "status",
        summary: "Show the state of each server and of the quorum",
        load: async () => (await import("../commands/status.ts")).status(),
      },
      {
        name: "ensemble",
        summary: "Run a local ensemble, or generate production configuration",
        load: async () => (await import("../commands/ensemble/index.ts")).ensemble(),
      },
      {
        name: "check",
        summary: "Report stuck locks, queues, schedules and other recipes",
        load: async () => (await import("../commands/check/index.ts")).check(),
      },
      {
        name: "doctor",
        summary: "Diagnose connection, ensemble and data problems",
        load: async () => (await import("../commands/doctor/index.ts")).doctor(),
      },
    ],
  },
];
