import type { Stat } from "@quorate/protocol";
import {
  callOptionNames,
  checkOptions,
  defineCallOptions,
  describeValue,
  type OptionNames,
} from "../arguments/arguments.ts";
import type { CallOptions } from "../async/deadline.ts";
import { InvalidArgumentError } from "../errors/client-errors.ts";
import { NoNodeError } from "../errors/server-errors.ts";
import { unsupported } from "../errors/unsupported.ts";
import type { RequestExecutor } from "./request-executor.ts";

/**
 * A change of the ensemble's membership: either `joining` and `leaving`, or all the `members`. Write servers as in zoo.cfg,
 * `server.4=host:2888:3888:participant;2181`; name leaving ones by their number.
 */
export interface ReconfigOptions extends CallOptions {
  readonly joining?: readonly string[] | undefined;
  readonly leaving?: readonly (string | number)[] | undefined;
  readonly members?: readonly string[] | undefined;
  /** The change applies only if this configuration is still in force. Default: any. */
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
  /** The configuration as the servers keep it: a line for each server, and `version` in hexadecimal. */
  readonly text: string;
  readonly stat: Stat;
}

/** This path is outside every chroot. */
export const configPath = "/zookeeper/config";

export async function reconfigure(caller: RequestExecutor, options: ReconfigOptions): Promise<EnsembleConfig> {
  checkOptions(options, reconfigOptions, { op: "reconfig" });
  const { joining = [], leaving = [], members = [], fromConfig = -1n } = options;
  for (const [name, list] of Object.entries({ joining, leaving, members })) checkServers(name, list);
  if (typeof fromConfig !== "bigint") throw invalid(`fromConfig ${describeValue(fromConfig)} is not a bigint`);
  const incremental = joining.length + leaving.length > 0;
  if (incremental === members.length > 0) {
    throw invalid("reconfig takes either joining and leaving servers or all the members");
  }
  const request = {
    joiningServers: listed(joining),
    leavingServers: listed(leaving),
    newMembers: listed(members),
    curConfigId: fromConfig,
  };
  return configOf(await caller.call({ op: "reconfig", ...request }, "write", options));
}

export async function ensembleConfig(caller: RequestExecutor, callOptions: CallOptions = {}): Promise<EnsembleConfig> {
  checkOptions(callOptions, callOptionNames, { op: "get" });
  try {
    return configOf(await caller.call({ op: "getData", path: configPath, watch: false }, "read", callOptions));
  } catch (error) {
    if (!(error instanceof NoNodeError)) throw error;
    // Only servers that keep the configuration in a file alone have no such znode.
    throw unsupported({ name: "", serverVersion: "3.4" }, "reconfig", { op: "ensembleConfig", path: configPath });
  }
}

/** A comma would split one server into two. */
function checkServers(name: string, servers: unknown): void {
  if (!Array.isArray(servers)) throw invalid(`${name} is not a list of servers`);
  for (const server of servers) {
    const isNumber = name === "leaving" && Number.isInteger(server);
    if (isNumber || (typeof server === "string" && /^[^,\n]+$/.test(server))) continue;
    throw invalid(`${name}: ${describeValue(server)} is not a server`);
  }
}

function invalid(message: string): InvalidArgumentError {
  return new InvalidArgumentError(message, { op: "reconfig" });
}

function listed(servers: readonly (string | number)[]): string | null {
  return servers.length === 0 ? null : servers.join(",");
}

function configOf({ data, stat }: { readonly data: Uint8Array | null; readonly stat: Stat }): EnsembleConfig {
  return { text: Buffer.from(data ?? []).toString("utf8"), stat };
}
