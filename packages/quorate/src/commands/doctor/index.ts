import type { Command } from "commander";
import { serverCommand, setAction } from "../../cli/command.ts";
import {
  type ConnectionOptions,
  connectOptionsOf,
  defaultSessionTimeoutMs,
  resolveServers,
  withClient,
} from "../../cli/connection.ts";
import { codeOf, ExitStatus } from "../../cli/exit-status.ts";
import { parseCount, parseDuration, parsePort } from "../../cli/option-values.ts";
import { messageOf } from "../../cli/output.ts";
import { probeQuorum } from "../../cli/probe-quorum.ts";
import type { CommonOptions, Run } from "../../cli/run.ts";
import { safeLine } from "../../cli/safe-text.ts";
import { tlsOptionsOf } from "../../cli/tls-files.ts";
import { type Finding, problem } from "./findings.ts";

interface Options extends ConnectionOptions, CommonOptions {
  readonly timeout: number;
  readonly path: string;
  readonly maxNodes: number;
  readonly large: number;
  readonly adminPort: number;
}

export function doctor(): Command {
  const command = serverCommand(
    {
      name: "doctor",
      summary: "Diagnose connection, ensemble and data problems",
      details:
        "Checks each server's DNS name, port, TLS and minSessionTimeout, the quorum, credentials, the session timeout, read and write latency, clock skew, orphaned contenders and oversized znodes. Creates and deletes one ephemeral znode. Exits with status 1 if it finds a problem, such as an unreachable server, rejected credentials or a missing or unreadable --path. If it finds none but could not read the whole tree, it exits with 5 for missing permissions, or 8 at --max-nodes. Other warnings do not affect the status.",
      examples: [
        ["doctor --connect zk1:2181,zk2:2181,zk3:2181", "run all checks"],
        ["doctor --path /locks", "check one subtree of a large tree"],
        ["doctor --json | jq '.findings[] | select(.verdict != \"ok\")'", "show only warnings and problems"],
      ],
    },
    (own) =>
      own
        .option("-t, --timeout <duration>", "how long to wait for each server's response", parseDuration, 3000)
        .option("--path <path>", "subtree to check", "/")
        .option("--max-nodes <number>", "maximum number of znodes to check", parseCount, 100_000)
        .option("--large <bytes>", "report znodes of at least this size", parseCount, 512 * 1024)
        .option(
          "--admin-port <port>",
          "AdminServer port, used to read the clock if cons is not allowed",
          parsePort,
          8080,
        ),
  );
  return setAction<[], Options>(command, async (run, _args, options) => {
    const findings = await examine(run, options);
    const hasProblem = findings.some(({ verdict }) => verdict === "problem");
    const incomplete = findings.find((each) => each.status !== undefined);
    const status = hasProblem ? ExitStatus.no : (incomplete?.status ?? ExitStatus.ok);
    const forJson = findings.map(({ check, verdict, found, advice }) => {
      return { check, verdict: verdict === "note" ? "ok" : verdict, found, advice };
    });
    run.out.result({ healthy: status === ExitStatus.ok, findings: forJson }, () => print(run, findings));
    return status;
  });
}

async function examine(run: Run, options: Options): Promise<Finding[]> {
  const { out, signal } = run;
  const { checkServers } = await import("./check-servers.ts");
  const tls = await tlsOptionsOf(options);
  const servers = await resolveServers(options.connect);
  const queries = servers.map((server) => ({ server, tls, timeoutMs: options.timeout, signal }));
  // The session check reports the error of a probe.
  const probe = () => probeQuorum(run, options).catch(() => "unknown" as const);
  const findings = await out.progress("querying the servers", checkServers(queries, probe));
  findings.push(...(await examineSession(run, options)));
  // The remaining checks need a session.
  if (findings.some(({ check, verdict }) => check === "session" && verdict === "problem")) return findings;
  const { clockFindings, measureClock } = await import("./check-clocks.ts");
  const connectOptions = await connectOptionsOf(options);
  const measuring = Promise.all(queries.map((query) => measureClock(query, connectOptions, options.adminPort)));
  return [...findings, ...clockFindings(await out.progress("comparing clocks", measuring))];
}

async function examineSession(run: Run, options: Options): Promise<Finding[]> {
  const { out, signal } = run;
  const { checkSession } = await import("./check-session.ts");
  const { checkTree } = await import("./check-tree.ts");
  const { path: root, maxNodes, large: largeBytes } = options;
  try {
    return await withClient(run, options, async (client) => {
      const checking = checkSession(client, options.sessionTimeout ?? defaultSessionTimeoutMs, signal);
      const session = await out.progress("measuring latency", checking);
      const tree = await out.progress("checking the tree", checkTree(client, { root, maxNodes, largeBytes, signal }));
      return [...session, ...tree];
    });
  } catch (error) {
    signal.throwIfAborted();
    const code = codeOf(error);
    if (code === undefined || code === "INVALID_ARGUMENT") throw error;
    const advice =
      code === "AUTH_FAILED" ? "check the credentials" : "check the server results above, and the credentials";
    return [problem("session", messageOf(error), advice)];
  }
}

function print({ out }: Run, findings: readonly Finding[]): void {
  const { dim, green, red, yellow } = out.colors;
  const marks = { ok: green("ok     "), note: "note   ", warning: yellow("warning"), problem: red("problem") };
  const width = Math.max(...findings.map(({ check }) => check.length));
  for (const { check, verdict, found, advice } of findings) {
    out.line(`${marks[verdict]}  ${check.padEnd(width)}  ${safeLine(found)}`);
    if (advice !== undefined) out.line(`${" ".repeat(width + 11)}${dim(advice)}`);
  }
}
