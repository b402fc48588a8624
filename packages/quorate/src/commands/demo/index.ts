import type { Client } from "@quorate/core";
import { hex } from "@quorate/core/internal";
import type { Command } from "commander";
import type { Run } from "../../cli/command.ts";
import { doing, serverCommand } from "../../cli/command.ts";
import { type ConnectionOptions, connectOptionsOf, withClient } from "../../cli/connection.ts";
import { codeOf } from "../../cli/exit-status.ts";
import { loadTesting } from "../../cli/load-testing.ts";

const sessionTimeoutMs = 2000;

export function demo(): Command {
  const command = serverCommand({
    name: "demo",
    summary: "See it work: processes that share a lock, a leader, a setting, a service",
    details:
      "About 20 seconds. On a server embedded in this process, or, with --connect or QUORATE_CONNECT, on real servers: below a znode of its own, which is removed afterwards. Status 0 if everything came to pass.",
    examples: [
      ["demo", "with nothing but Node.js"],
      ["demo --connect 127.0.0.1:2181", "on real servers"],
      ["demo | cat", "as plain lines"],
    ],
  });
  return doing<[], ConnectionOptions>(command, async (run, _args, options) => {
    const source = command.getOptionValueSource("connect");
    const by = source === "env" ? "QUORATE_CONNECT" : "--connect";
    if (source !== "default") return play(run, options, `on ${options.connect} (${by})`);
    const { EmbeddedServer } = await loadTesting();
    await using server = await EmbeddedServer.start({ tickTimeMs: 200 });
    run.out.note(`on a server embedded in this process, ${server.connectString}, in memory`);
    await play(run, { ...options, connect: server.connectString });
    run.out.note("on real servers: quorate ensemble up; quorate demo --connect 127.0.0.1:2181");
  });
}

/** @param where the place to name before the demo writes anything there; undefined for a server of our own */
async function play(run: Run, options: ConnectionOptions, where?: string): Promise<void> {
  const { tellStory } = await import("./scenario.ts");
  const connectOptions = { sessionTimeoutMs, ...(await connectOptionsOf(options)) };
  const common = { out: run.out, servers: options.connect, connectOptions, signal: run.signal };
  await withClient(
    run,
    options,
    async (client) => {
      const root = `/quorate-demo-${hex(client.session.id).slice(2)}`;
      if (where !== undefined) run.out.note(`${where}: writes below ${root}, and removes that znode at the end`);
      try {
        await client.create(root);
        await tellStory({ ...common, client, root });
      } finally {
        await run.out.progress(`removing ${root}`, removed(client, root));
      }
    },
    { sessionTimeoutMs },
  );
}

/** Ephemeral znodes of the killed process may still be there. They may also go meanwhile. */
async function removed(client: Client, root: string): Promise<void> {
  try {
    await client.delete(root, { recursive: true });
  } catch (error) {
    // The connection broke before the root was made.
    if (codeOf(error) !== "NO_NODE") throw error;
  }
}
