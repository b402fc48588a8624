import type { Stat } from "@quorate/protocol";
import { callOptionNames, checkOptions, defineCallOptions, type OptionNames } from "../arguments/arguments.ts";
import { invalidArgument } from "../arguments/ranges.ts";
import type { CallOptions } from "../async/deadline.ts";
import { InvalidArgumentError } from "../errors/client-errors.ts";
import { NoNodeError } from "../errors/server-errors.ts";
import { unsupported } from "../errors/unsupported.ts";
import type { RequestExecutor } from "./request-executor.ts";

/**
 * A membership change: either `joining` and `leaving` (incremental), or the full list of `members`. Specify servers as
 * in zoo.cfg, such as `server.4=host:2888:3888:participant;2181`, and leaving servers by their ids.
 */
export interface ReconfigOptions extends CallOptions {
  readonly joining?: readonly string[] | undefined;
  readonly leaving?: readonly (string | number)[] | undefined;
  readonly members?: readonly string[] | undefined;
  /** Applies the change only if this is still the current configuration version. Default: any version. */
  readonly fromConfig?: bigint | undefined;
}

const reconfigOptions: OptionNames<ReconfigOptions> = defineCallOptions({
  joining: true,
  leaving: true,
  members: true,
  fromConfig: true,
  signal: true,
  timeoutMs: true,
});

export interface EnsembleConfig {
  /** The configuration in the servers' format: one line for each server, and `version` in hexadecimal. */
  readonly text: string;
  readonly stat: Stat;
}

/** This path is outside every chroot. */
export const configPath = "/zookeeper/config";

export async function reconfigure(executor: RequestExecutor, options: ReconfigOptions): Promise<EnsembleConfig> {
  checkOptions(options, reconfigOptions, { op: "reconfig" });
  const { joining = [], leaving = [], members = [], fromConfig = -1n } = options;
  for (const [name, list] of Object.entries({ joining, leaving, members })) checkServers(name, list);
  if (typeof fromConfig !== "bigint") throw invalidArgument("fromConfig", "a bigint", fromConfig, { op: "reconfig" });
  const incremental = joining.length + leaving.length > 0;
  if (incremental === members.length > 0) {
    const message = 'reconfig requires either "joining" and "leaving", or "members", but not both';
    throw new InvalidArgumentError(message, { op: "reconfig" });
  }
  const request = {
    joiningServers: listed(joining),
    leavingServers: listed(leaving),
    newMembers: listed(members),
    curConfigId: fromConfig,
  };
  return configOf(await executor.call({ op: "reconfig", ...request }, "write", options));
}

export async function ensembleConfig(executor: RequestExecutor, options: CallOptions = {}): Promise<EnsembleConfig> {
  checkOptions(options, callOptionNames, { op: "get" });
  try {
    return configOf(await executor.call({ op: "getData", path: configPath, watch: false }, "read", options));
  } catch (error) {
    if (!(error instanceof NoNodeError)) throw error;
    // The znode is missing only on servers without dynamic configuration.
    throw unsupported({ name: "", serverVersion: "3.4" }, "reconfig", { op: "ensembleConfig", path: configPath });
  }
}

/** Rejects commas, which would split one entry into two. */
function checkServers(name: string, servers: unknown): void {
  if (!Array.isArray(servers)) throw invalidArgument(name, "an array of servers", servers, { op: "reconfig" });
  for (const server of servers) {
    const isNumber = name === "leaving" && Number.isInteger(server);
    if (isNumber || (typeof server === "string" && /^[^,\n]+$/.test(server))) continue;
    throw invalidArgument(`each entry of ${name}`, "a single server", server, { op: "reconfig" });
  }
}

function listed(servers: readonly (string | number)[]): string | null {
  return servers.length === 0 ? null : servers.join(",");
}

function configOf({ data, stat }: { readonly data: Uint8Array | null; readonly stat: Stat }): EnsembleConfig {
  return { text: Buffer.from(data ?? []).toString("utf8"), stat };
}
