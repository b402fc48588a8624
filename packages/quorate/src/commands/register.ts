import type { Client } from "@quorate/core";
import type { Command } from "commander";
import { asNotRun, runChild } from "../cli/child.ts";
import { doing, serverCommand } from "../cli/command.ts";
import { type ConnectionOptions, withClient } from "../cli/connection.ts";
import { UsageError } from "../cli/exit-status.ts";
import { untilAborted } from "../cli/interrupt.ts";
import { parseDuration, parsePort } from "../cli/option-values.ts";
import { safeLine } from "../cli/safe-text.ts";

interface Options extends ConnectionOptions {
  readonly port?: number;
  readonly address?: string;
  readonly id?: string;
  readonly payload?: string;
  readonly springCloud?: true;
  readonly base: string;
  readonly healthUrl?: string;
  readonly healthInterval?: number;
}

export function register(): Command {
  const command = serverCommand(
    {
      name: "register",
      arguments: [
        ["<name>", "of the service"],
        ["[command...]", "after --; without one, registered until Ctrl-C"],
      ],
      summary: "Register a service while a command runs",
      details:
        "Registered just before the command starts, or with --health-url only while that answers; in the layout of Apache Curator's ServiceDiscovery; over lost sessions, too. Taken out before the command is asked to end, so that nobody calls it while it shuts down. The command finds QUORATE_PATH in its environment, and its exit status is passed on.",
      examples: [
        ["register orders --port 8080 -- node server.js", "while the server runs"],
        ["register orders --port 8080 --health-url http://127.0.0.1:8080/health -- node server.js", "and is healthy"],
        ["register orders --port 8080 --spring-cloud -- node server.js", "for callers with Spring Cloud"],
        ["register legacy --address 10.0.0.7 --port 80", "for someone else, until Ctrl-C"],
      ],
    },
    (own) =>
      own
        .option("-p, --port <port>", "where it is reached", parsePort)
        .option("--address <host>", "without it, that of the interface which reaches the servers")
        .option("--id <text>", "of the instance; without it, a new UUID")
        .option("--payload <json>", "more about it")
        .option("--spring-cloud", "write the payload as Spring Cloud Zookeeper does, whose callers find it in metadata")
        .option("--base <path>", "where the services are", "/services")
        .option("--health-url <url>", "registered only while a GET of it succeeds")
        .option("--health-interval <duration>", "between two checks (default: 5s)", parseDuration),
  );
  return doing<[string, string[]], Options>(command, async (run, [name, line], options) => {
    const { out, interrupt, signal } = run;
    try {
      const registered = async (client: Client): Promise<number | undefined> => {
        const { ServiceRegistry } = await import("@quorate/registry");
        // Nothing closes the registry: the instance ends with the session, and the health checks end with the client.
        const registry = new ServiceRegistry(client, { basePath: options.base });
        const registering = registry.register({ name, ...detailsOf(options), signal });
        const registration = await out.progress(`registering ${name}`, registering);
        out.note(`registered ${safeLine(registration.instance.path)}`);
        if (line.length === 0) {
          await untilAborted(signal);
          return undefined;
        }
        const never = new AbortController().signal;
        return await runChild(line, {
          env: { QUORATE_PATH: registration.instance.path },
          right: never,
          killAfterMs: 0,
          interrupt,
          beforePassingOn: () => registration.unregister(),
        });
      };
      // The empty options make a session of its own, in a shell too.
      return await withClient(run, options, registered, {});
    } catch (error) {
      throw asNotRun(error);
    }
  });
}

function detailsOf({ port, address, id, payload, springCloud, healthUrl, healthInterval }: Options) {
  return {
    springCloud: springCloud === true,
    ...(port === undefined ? {} : { port }),
    ...(address === undefined ? {} : { address }),
    ...(id === undefined ? {} : { id }),
    ...(payload === undefined ? {} : { payload: parsedPayload(payload) }),
    ...(healthUrl === undefined ? {} : { healthCheck: healthCheckOf(healthUrl, healthInterval) }),
  };
}

/** @throws UsageError */
function parsedPayload(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new UsageError("--payload is not JSON", { cause });
  }
}

/** @throws UsageError */
function healthCheckOf(text: string, intervalMs: number | undefined) {
  if (!URL.canParse(text)) throw new UsageError("--health-url is not a URL");
  const check = async (signal: AbortSignal): Promise<boolean> => {
    const response = await fetch(text, { signal });
    await response.body?.cancel();
    return response.ok;
  };
  return { check, ...(intervalMs === undefined ? {} : { intervalMs }) };
}
