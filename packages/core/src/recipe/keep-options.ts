import type { Acl } from "@quorate/protocol";
import {
  bytesOf,
  checkOptions,
  type Data,
  defineCallOptions,
  type OptionNames,
  validatePath,
} from "../arguments/arguments.ts";
import type { CallOptions } from "../async/deadline.ts";
import { InvalidArgumentError } from "../errors/client-errors.ts";
import type { CreateOptions } from "../operations/creation.ts";
import type { HealthCheck } from "./health-check.ts";

/**
 * - `ephemeral`: ends with the session.
 * - `ephemeral-sequential`: ends with the session too; the server appends ten digits to the name, which is protected: `_c_<uuid>-<name><digits>`.
 * - `ttl`: ends when nobody touched it for `ttlMs`; the keeper touches it three times in that time. The servers need `extendedTypesEnabled`.
 * - `container`: ends some time after its last child.
 * - `persistent`: stays until it is removed.
 *
 * The last three do not belong to a session. If the path holds a znode of such a kind already, it is taken over and keeps its kind; the servers do
 * not tell these kinds apart. In every mode, the process that started later owns the path.
 */
export type KeepMode = "ephemeral" | "ephemeral-sequential" | "ttl" | "container" | "persistent";

/** The bounds apply to the first appearance. */
export interface KeepOptions extends CallOptions {
  /** Default `ephemeral`. */
  readonly mode?: KeepMode | undefined;
  /** For mode `ttl`, milliseconds: how long the node outlives its process. */
  readonly ttlMs?: number | undefined;
  /** Default the client's `acl` option. */
  readonly acl?: readonly Acl[] | undefined;
  /** The node exists only while this check says so. Default: always. */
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
  readonly options: CreateOptions;
}

const modes: Record<KeepMode, NonNullable<CreateOptions["mode"]>> = {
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
  const refuse = (message: string): never => {
    throw new InvalidArgumentError(message, { op: "keep", path });
  };
  if (!Object.hasOwn(modes, mode)) refuse(`mode ${JSON.stringify(mode)} is unknown`);
  if (mode === "ttl" && !(Number.isInteger(ttlMs) && (ttlMs as number) >= 1)) {
    refuse(`mode "ttl" needs ttlMs, a whole number of milliseconds from 1 up, not ${String(ttlMs)}`);
  }
  if (mode !== "ttl" && ttlMs !== undefined) refuse(`ttlMs goes with mode "ttl" only`);
  validatePath(path, "keep");
  bytesOf(data, { op: "keep", path });
  const created: CreateOptions = {
    mode: modes[mode],
    parents: "container",
    ...(mode === "ephemeral-sequential" && { protected: true }),
    ...(ttlMs !== undefined && { ttlMs }),
    ...(acl !== undefined && { acl }),
  };
  return { path, mode, ttlMs, options: created };
}

/** Whether the node ends with the session that made it. */
export function isSessionBound({ mode }: Creation): boolean {
  return mode === "ephemeral" || mode === "ephemeral-sequential";
}

/**
 * Whether a kept node exists, as far as this process knows.
 *
 * - `present`: created, and not known to be gone. It stays `present` through a suspended connection; `EphemeralNode.isPresent` looks at the clock
 *   too.
 * - `absent`: missing, and created (again) as soon as the reason is gone.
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
      /** The server's refusal, if there was one. */
      readonly error?: Error | undefined;
    }
  | { readonly kind: "closed" };

/**
 * - `starting`: not created yet.
 * - `session-lost`: it ended with its session.
 * - `deleted`: someone else removed it.
 * - `occupied`: another node has the path, or a later process has taken it; the keeper waits until it goes.
 * - `unhealthy`: the health check withdrew it, or holds it back.
 * - `refused`: the server refused to create it; the keeper tries again.
 */
export type AbsenceReason = "starting" | "session-lost" | "deleted" | "occupied" | "unhealthy" | "refused";
