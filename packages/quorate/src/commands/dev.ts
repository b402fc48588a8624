import { reportOf } from "@quorate/inspector/parts";
import type { EmbeddedServer } from "@quorate/testing";
import type { Command } from "commander";
import { asNotRun, runChild } from "../cli/child.ts";
import type { Run } from "../cli/command.ts";
import { doing, plainCommand } from "../cli/command.ts";
import { codeOf, UsageError } from "../cli/exit-status.ts";
import { type ExportedTree, exportLimit, parseExportedTree } from "../cli/export-format.ts";
import { putTree } from "../cli/import-tree.ts";
import { readNamedText } from "../cli/input-text.ts";
import { untilAborted } from "../cli/interrupt.ts";
import { loadTesting } from "../cli/load-testing.ts";
import { parsePort } from "../cli/option-values.ts";

interface Options {
  readonly port: number;
  readonly import?: string;
  readonly version: string;
}

const host = "127.0.0.1";

export function dev(): Command {
  const command = plainCommand({
    name: "dev",
    arguments: [["[command...]", "after --; without one, the server runs until Ctrl-C"]],
    summary: "Run a server for development, with nothing but Node.js",
    details:
      "One server embedded in this process, for clients on this machine. It is for development and keeps nothing: all znodes are gone when it ends. A command finds it in QUORATE_CONNECT; the server ends with the command, whose exit status is passed on.",
    examples: [
      ["dev", "until Ctrl-C"],
      ["dev --port 0 -- npm test", "on a free port, while the tests run"],
      ["dev --import tree.json", "with znodes in it, as export wrote them"],
    ],
  })
    .option("-p, --port <port>", "where it listens; 0 for any free port", parsePort, 2181)
    .option("--import <file>", "the znodes to begin with, as export wrote them")
    .option("--version <release>", "the release of ZooKeeper to behave like", "3.9.6");
  return doing<[string[]], Options>(command, async (run, [line], options) => {
    const { out, interrupt, signal } = run;
    const tree =
      options.import === undefined
        ? undefined
        : parseExportedTree(await readNamedText(options.import, "the export", exportLimit()));
    try {
      await using server = await started(run, options, tree);
      const { connectString, port } = server;
      out.note(`a server for development at ${connectString}, in memory: nothing is kept`);
      if (line.length > 0) {
        const right = new AbortController().signal;
        return await runChild(line, { env: { QUORATE_CONNECT: connectString }, right, killAfterMs: 0, interrupt });
      }
      out.event({ connectString, port }, `export QUORATE_CONNECT=${connectString}`);
      out.note("Ctrl-C ends it");
      await untilAborted(signal);
      return undefined;
    } catch (error) {
      throw line.length > 0 && !(error instanceof UsageError) ? asNotRun(error) : error;
    }
  });
}

/** @throws UsageError on a release that the server cannot behave like, EmbeddedServerError if the port is not available */
async function started(run: Run, { port, version }: Options, tree: ExportedTree | undefined): Promise<EmbeddedServer> {
  const { EmbeddedServer: Server, EmbeddedServerError } = await loadTesting();
  const snapshot = tree === undefined ? undefined : await run.out.progress("importing", snapshotOf(tree, run));
  try {
    const server = await Server.start({ port, version });
    // No client has come yet, so none sees the tree without these znodes.
    if (snapshot !== undefined) server.load(snapshot);
    return server;
  } catch (error) {
    if (!(error instanceof EmbeddedServerError)) throw error;
    // An error without a cause from the system means that an option makes no sense.
    if (error.cause === undefined) throw new UsageError(error.message, { cause: error });
    const text = codeOf(error.cause) === "EADDRINUSE" ? await takenBy(port, run.signal) : `: ${codeOf(error.cause)}`;
    throw new EmbeddedServerError(`cannot listen on ${host}:${port}${text}`, { cause: error.cause });
  }
}

/** Another server makes the znodes, because this one must have them before anybody can reach it. */
async function snapshotOf(tree: ExportedTree, { out, signal }: Run): Promise<ReturnType<EmbeddedServer["snapshot"]>> {
  const { EmbeddedServer: Server } = await loadTesting();
  const { connect, digestAcl, wireDriver } = await import("@quorate/core");
  // ACLs of the export may close znodes to everyone else, and their children come later. So the superuser makes them all.
  const [username, password] = ["super", "of this process"];
  const superDigest = digestAcl(username, password).id.id;
  await using server = await Server.start({ listen: false, superDigest });
  await using client = await connect(server.connectString, {
    driver: wireDriver({ transport: server.transport }),
    auth: [{ scheme: "digest", username, password }],
    signal,
  });
  await putTree(client, tree, { signal, warn: (text) => out.warn(text) });
  return server.snapshot();
}

async function takenBy(port: number, signal: AbortSignal): Promise<string> {
  const { version } = await reportOf({ server: { host, port }, tls: undefined, timeoutMs: 1000, signal });
  const who = version === undefined ? "another program" : `a ZooKeeper server (${version})`;
  return `: ${who} has the port. Give another one by --port, or 0 for any free one`;
}
