import { untilAborted } from "@quorate/core/internal";
import { reportOf } from "@quorate/inspector/parts";
import type { EmbeddedServer } from "@quorate/testing";
import type { Command } from "commander";
import { asNotRun, runChild } from "../cli/child.ts";
import { plainCommand, setAction } from "../cli/command.ts";
import { codeOf, UsageError } from "../cli/exit-status.ts";
import { type ExportedTree, exportLimit, parseExportedTree } from "../cli/export-format.ts";
import { importNodes } from "../cli/import-tree.ts";
import { readNamedText } from "../cli/input-text.ts";
import { loadTesting } from "../cli/load-testing.ts";
import { parsePort } from "../cli/option-values.ts";
import type { Run } from "../cli/run.ts";

interface Options {
  readonly port: number;
  readonly import?: string;
  readonly version: string;
}

const host = "127.0.0.1";

export function dev(): Command {
  const command = plainCommand({
    name: "dev",
    arguments: [["[command...]", "a command to run, after --; if omitted, the server runs until Ctrl-C"]],
    summary: "Run an in-memory development server; needs only Node.js",
    details:
      "Runs one embedded server for clients on this machine. Nothing is persisted: all znodes are lost when it stops. A command runs with QUORATE_CONNECT set; the server stops when the command exits, and its exit status is returned. --import works like 'quorate import --overwrite --default-acl open --restart-numbers'. Invalid input exits with status 2, also with a command.",
    examples: [
      ["dev", "until Ctrl-C"],
      ["dev --port 0 -- npm test", "use a free port while the tests run"],
      ["dev --import tree.json", "preload znodes from an export"],
    ],
  })
    .option("-p, --port <port>", "port to listen on; 0 for any free port", parsePort, 2181)
    .option("--import <file>", "preload znodes from a file written by 'quorate export'")
    .option("--version <release>", "ZooKeeper release to emulate", "3.9.6");
  return setAction<[string[]], Options>(command, async (run, [argv], options) => {
    const { out, interrupt, signal } = run;
    const tree =
      options.import === undefined
        ? undefined
        : parseExportedTree(await readNamedText(options.import, "the export", exportLimit()));
    try {
      await using server = await startServer(run, options, tree);
      const { connectString, port } = server;
      out.note(`development server listening on ${connectString} (in memory; nothing is persisted)`);
      if (argv.length > 0) {
        const leaseSignal = new AbortController().signal;
        return await runChild(argv, {
          env: { QUORATE_CONNECT: connectString },
          leaseSignal,
          killAfterMs: 0,
          interrupt,
          out,
        });
      }
      out.event({ connectString, port }, `export QUORATE_CONNECT=${connectString}`);
      out.note("press Ctrl-C to stop");
      await untilAborted(signal);
      return undefined;
    } catch (error) {
      throw argv.length > 0 && !(error instanceof UsageError) ? asNotRun(error) : error;
    }
  });
}

/** @throws UsageError if the release is not supported, EmbeddedServerError if the port is unavailable */
async function startServer(
  run: Run,
  { port, version }: Options,
  tree: ExportedTree | undefined,
): Promise<EmbeddedServer> {
  const { EmbeddedServer: Server, EmbeddedServerError } = await loadTesting();
  const snapshot = tree === undefined ? undefined : await run.out.progress("importing", snapshotOf(tree, run));
  try {
    const server = await Server.start({ port, version });
    // This runs before the first connection is accepted, so no client sees the tree without these znodes.
    if (snapshot !== undefined) server.load(snapshot);
    return server;
  } catch (error) {
    if (!(error instanceof EmbeddedServerError)) throw error;
    // An error without a system cause means that an option is invalid.
    if (error.cause === undefined) throw new UsageError(error.message, { cause: error });
    const text =
      codeOf(error.cause) === "EADDRINUSE" ? await describePortUser(port, run.signal) : `: ${codeOf(error.cause)}`;
    throw new EmbeddedServerError(`cannot listen on ${host}:${port}${text}`, { cause: error.cause });
  }
}

/** Imports into a temporary server, because the real one must have the znodes before it accepts clients. */
async function snapshotOf(tree: ExportedTree, { out, signal }: Run): Promise<ReturnType<EmbeddedServer["snapshot"]>> {
  const { EmbeddedServer: Server } = await loadTesting();
  const { connect, digestAcl, openAcl, wireDriver } = await import("@quorate/core");
  // Import as the superuser, because a parent's ACL could otherwise prevent creating its children.
  const [username, password] = ["super", "of this process"];
  const superDigest = digestAcl(username, password).id.id;
  await using server = await Server.start({ listen: false, superDigest });
  await using client = await connect(server.connectString, {
    driver: wireDriver({ transport: server.transport }),
    auth: [{ scheme: "digest", username, password }],
    logger: false,
    signal,
  });
  // The server is disposable, and its clients have no credentials. Only its root exists, and can be overwritten.
  const settings = { defaultAcl: openAcl, restartNumbers: true, overwrite: true } as const;
  await importNodes(client, tree, { ...settings, signal, warn: (text) => out.warn(text) });
  return server.snapshot();
}

async function describePortUser(port: number, signal: AbortSignal): Promise<string> {
  const { version } = await reportOf({ server: { host, port }, tls: undefined, timeoutMs: 1000, signal });
  const who = version === undefined ? "another program" : `a ZooKeeper server (${version})`;
  return `: the port is in use by ${who}. Choose another with --port, or 0 for any free port`;
}
