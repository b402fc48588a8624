import type { Acl } from "@quorate/protocol";
import { bytesOf, checkOptions, type Data, defineCallOptions, type OptionNames } from "../../arguments/arguments.ts";
import { checkInteger, invalidArgument } from "../../arguments/ranges.ts";
import type { CallOptions } from "../../async/deadline.ts";
import { InvalidArgumentError } from "../../errors/client-errors.ts";
import type { CreateNodeOptions } from "../../operations/creation.ts";
import { validatePath } from "../../znode/path.ts";
import type { HealthCheck } from "./health-check.ts";

/**
 * - `ephemeral`: removed when the session ends.
 * - `ephemeral-sequential`: the same, with a protected sequential name: `_c_<uuid>-<name><ten digits>`.
 * - `ttl`: removed after `ttlMs` without a write. The client rewrites it three times per `ttlMs`. The servers need
 *   `extendedTypesEnabled`.
 * - `container`: removed some time after its last child. Since ZooKeeper 3.10, a container that has had no child is
 *   also removed, about five minutes after its last write.
 * - `persistent`: stays until it is deleted.
 *
 * The last three are not bound to a session. If a znode of one of these kinds exists at the path, it is taken over and
 * keeps its kind, because the servers do not report the difference. In every mode, the process that started last owns
 * the path.
 */
export type KeepMode = "ephemeral" | "ephemeral-sequential" | "ttl" | "container" | "persistent";

/** `signal` and `timeoutMs` apply only to the first creation of the node. */
export interface KeepOptions extends CallOptions {
  /** Default `ephemeral`. */
  readonly mode?: KeepMode | undefined;
  /** Required for mode `ttl`: milliseconds for which the node outlives its process. */
  readonly ttlMs?: number | undefined;
  /** Default: the client's `acl` option. */
  readonly acl?: readonly Acl[] | undefined;
  /** The node exists only while this check passes. Default: no check. */
  readonly healthCheck?: HealthCheck | undefined;
}

export const keepOptions: OptionNames<KeepOptions> = defineCallOptions({
  mode: true,
  ttlMs: true,
  acl: true,
  healthCheck: true,
  signal: true,
  timeoutMs: true,
});

/** The request that creates the node. */
export interface Creation {
  readonly path: string;
  readonly mode: KeepMode;
  readonly ttlMs: number | undefined;
  readonly options: CreateNodeOptions;
}

const modes: Record<KeepMode, NonNullable<CreateNodeOptions["mode"]>> = {
  ephemeral: "ephemeral",
  "ephemeral-sequential": "ephemeral-sequential",
  ttl: "persistent",
  container: "container",
  persistent: "persistent",
};

/** @throws InvalidArgumentError */
export function creationOf(path: string, data: Data, options: KeepOptions): Creation {
  checkOptions(options, keepOptions, { op: "keep", path });
  const { mode = "ephemeral", ttlMs, acl } = options;
  const context = { op: "keep", path };
  if (!Object.hasOwn(modes, mode))
    throw invalidArgument("mode", `one of ${Object.keys(modes).join(", ")}`, mode, context);
  if (mode === "ttl") checkInteger("ttlMs", ttlMs, { min: 1 }, context);
  else if (ttlMs !== undefined)
    throw new InvalidArgumentError(`option "ttlMs" requires mode "ttl", got mode "${mode}"`, context);
  validatePath(path, "keep");
  bytesOf(data, context);
  const created: CreateNodeOptions = {
    mode: modes[mode],
    ...(ttlMs !== undefined && { ttlMs }),
    ...(acl !== undefined && { acl }),
  };
  return { path, mode, ttlMs, options: created };
}

/**
 * Whether the node exists, as far as this process knows.
 *
 * - `present`: created, and not known to be gone. The state stays `present` while the connection is suspended,
 *   for an ephemeral node until the session's deadline. `EphemeralNode.isPresent` also checks the TTL, and is false
 *   during the node's own delete.
 * - `absent`: missing. The node is created as soon as `reason` no longer applies.
 * - `closed`: final.
 */
export type NodeState =
  | {
      readonly kind: "present";
      /** The path, with the sequence number in sequential mode. */
      readonly path: string;
      readonly czxid: bigint;
    }
  | {
      readonly kind: "absent";
      readonly reason: AbsenceReason;
      /** The server's error, if any. */
      readonly error?: Error | undefined;
    }
  | { readonly kind: "closed" };

/**
 * - `starting`: the node has not been created yet.
 * - `session-lost`: the node was removed with its session.
 * - `deleted`: another client deleted the node.
 * - `occupied`: another znode exists at the path, or a newer process has taken it over. The client waits for its
 *   deletion.
 * - `unhealthy`: the health check is failing.
 * - `refused`: the server rejected the create. The client retries.
 */
export type AbsenceReason = "starting" | "session-lost" | "deleted" | "occupied" | "unhealthy" | "refused";

/** Whether `keep()` resolves in this state. */
export function isStarted(state: NodeState): boolean {
  if (state.kind !== "absent") return state.kind === "present";
  return state.reason === "unhealthy" && state.error === undefined;
}
