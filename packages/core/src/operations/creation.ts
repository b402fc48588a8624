import { type Acl, CreateMode, type Operation, type Stat } from "@quorate/protocol";
import {
  bytesOf,
  checkObject,
  type Data,
  defineCallOptions,
  defineOptions,
  describeValue,
  type OptionNames,
  validatePath,
  validateSequentialPath,
} from "../arguments/arguments.ts";
import type { CallOptions } from "../async/deadline.ts";
import { ConnectionLossError, InvalidArgumentError, UnsupportedError } from "../errors/client-errors.ts";
import { ignoreNoNode, NoAuthError, NodeExistsError, NoNodeError } from "../errors/server-errors.ts";
import { checkAcl } from "../znode/acl.ts";
import { joinPath, nodeName, parentPath, prefixesOf } from "../znode/path.ts";
import { quorumRead } from "./quorum-read.ts";
import type { Chroot, RequestExecutor } from "./request-executor.ts";
import type { BasicOperations, Created } from "./znode-types.ts";

/**
 * - `persistent`: until deleted.
 * - `ephemeral`: until its session ends.
 * - `...-sequential`: the server appends ten digits that grow with every child created in the parent.
 * - `container`: until some time after its last child was deleted; the server then removes it.
 */
export type CreateModeName =
  | "persistent"
  | "persistent-sequential"
  | "ephemeral"
  | "ephemeral-sequential"
  | "container";

export interface CreateNodeOptions {
  /** Default `persistent`. */
  readonly mode?: CreateModeName | undefined;
  /** Default the client's `acl` option. */
  readonly acl?: readonly Acl[] | undefined;
  /**
   * The server removes the znode once it has had no children and no change for this long, milliseconds. Persistent modes only; the servers need
   * `extendedTypesEnabled`.
   */
  readonly ttlMs?: number | undefined;
}

const nodeOptions = { mode: true, acl: true, ttlMs: true } as const;
export const createNodeOptions: OptionNames<CreateNodeOptions> = defineOptions(nodeOptions);

export interface CreateOptions extends CreateNodeOptions, CallOptions {
  /** Creates missing ancestors, persistent, with the same ACL. `"container"` makes them containers. Default false. */
  readonly parents?: boolean | "container" | undefined;
  /**
   * Sequential modes only. Puts `_c_<uuid>-` before the name (Curator's convention). After a lost answer the client can then find the znode by that
   * id; otherwise nobody would know whether it was created. Default false.
   */
  readonly protected?: boolean | undefined;
}

export const createOptions: OptionNames<CreateOptions> = defineCallOptions({
  ...nodeOptions,
  parents: true,
  protected: true,
  signal: true,
  timeoutMs: true,
});

export type Parents = NonNullable<CreateOptions["parents"]>;

export type CreateOperation = Operation<"create2" | "createContainer" | "createTtl">;

/** The values for arguments that the caller leaves out. */
export interface CreationDefaults {
  readonly acl: readonly Acl[];
  readonly noData: Uint8Array | null;
}

const flags: Record<CreateModeName, number> = {
  persistent: CreateMode.persistent,
  "persistent-sequential": CreateMode.persistentSequential,
  ephemeral: CreateMode.ephemeral,
  "ephemeral-sequential": CreateMode.ephemeralSequential,
  container: CreateMode.container,
};

/** The largest TTL that a server takes: it keeps the TTL in the 40 low bits of the owner field (org.apache.zookeeper.server.EphemeralType). */
const maxTtlMs = 0x00_00_ff_ff_ff_ff_ff;

/**
 * The operation that creates a znode, with the caller's path.
 *
 * @throws InvalidArgumentError
 */
export function creation(
  path: string,
  data: Data,
  options: CreateNodeOptions,
  { acl, noData }: CreationDefaults,
): CreateOperation {
  const op = "create";
  checkObject(options, { op, path });
  const mode = options.mode ?? "persistent";
  if (!Object.hasOwn(flags, mode))
    throw new InvalidArgumentError(`mode ${describeValue(mode)} is unknown`, { op, path });
  if (isSequential(mode)) validateSequentialPath(path, op);
  else validatePath(path, op);
  const bytes = data === undefined ? noData : bytesOf(data, { op, path });
  if (options.acl !== undefined) checkAcl(options.acl, { op, path });
  const { ttlMs } = options;
  if (ttlMs !== undefined) {
    if (mode !== "persistent" && mode !== "persistent-sequential") {
      throw new InvalidArgumentError(`ttlMs goes with persistent modes only, not ${mode}`, { op, path });
    }
    if (!Number.isInteger(ttlMs) || ttlMs < 1 || ttlMs > maxTtlMs) {
      throw new InvalidArgumentError(`ttlMs ${describeValue(ttlMs)} is not a whole number within 1..${maxTtlMs}`, {
        op,
        path,
      });
    }
    const sequential = mode === "persistent-sequential";
    const ttlFlags = sequential ? CreateMode.persistentSequentialWithTtl : CreateMode.persistentWithTtl;
    return { op: "createTtl", path, data: bytes, acl: options.acl ?? acl, flags: ttlFlags, ttl: BigInt(ttlMs) };
  }
  const request = mode === "container" ? "createContainer" : "create2";
  return { op: request, path, data: bytes, acl: options.acl ?? acl, flags: flags[mode] };
}

/**
 * @throws InvalidArgumentError
 */
export function checkedParents({ parents = false }: CreateOptions, path: string): Parents {
  if (typeof parents === "boolean" || parents === "container") return parents;
  const message = `parents ${describeValue(parents)} is neither a boolean nor "container"`;
  throw new InvalidArgumentError(message, { op: "create", path });
}

/** The same operation with the server's path. For a sequential `/`, the appended number belongs below the chroot, not beside it. */
export function withServerPath<Create extends CreateOperation>(operation: Create, chroot: Chroot): Create {
  if (chroot.prefix === "") return operation;
  const { path } = operation;
  const below = path === "/" && sequentialFlags.has(operation.flags);
  return { ...operation, path: below ? `${chroot.prefix}/` : chroot.toServer(path) };
}

const sequentialFlags: ReadonlySet<number> = new Set([
  CreateMode.persistentSequential,
  CreateMode.ephemeralSequential,
  CreateMode.persistentSequentialWithTtl,
]);

export function isSequential(mode: CreateModeName | undefined): boolean {
  return mode === "persistent-sequential" || mode === "ephemeral-sequential";
}

/** Gives `_c_<uuid>-name` in the same parent. This is Curator's convention, so that its tools know such names too. */
export function protectedPath(path: string, uuid: string): string {
  return joinPath(parentPath(path), `_c_${uuid}-${nodeName(path)}`);
}

export interface ProtectedCreate {
  readonly operations: BasicOperations;
  /** The path with the id, before the server appends the sequence number. */
  readonly path: string;
  readonly create: () => Promise<Created>;
  /** The session that must own the znode; undefined for a persistent one. */
  readonly owner: (() => bigint | undefined) | undefined;
  /** Whether to search for as long as it takes: this is for a single session, whose end limits the search. */
  readonly untilKnown: boolean;
  readonly bounds: CallOptions;
}

/**
 * Creates a znode under a name that can be found again. After a lost answer, it lists the parent and looks for the znode's id. A write goes before
 * the listing: the next server may lag behind the one that took the create, and the leader may still have the create under way. A found znode of an
 * earlier session is dying, so it is deleted and created anew.
 */
export async function createProtected(attempt: ProtectedCreate): Promise<Created> {
  const { operations, path, create, owner, untilKnown, bounds } = attempt;
  let lost: ConnectionLossError | undefined;
  for (;;) {
    try {
      const found = lost === undefined ? undefined : await find(operations, path, bounds);
      lost = undefined;
      if (found === undefined) return await create();
      if (owner === undefined || found.stat.ephemeralOwner === owner()) return found;
      await ignoreNoNode(operations.delete(found.path, bounds));
    } catch (error) {
      if (!(error instanceof ConnectionLossError)) throw error;
      const unknown = lost !== undefined || error.outcome === "unknown";
      if (!untilKnown && (lost !== undefined || !unknown)) throw lost ?? error;
      if (unknown) lost ??= error;
    }
  }
}

async function find(
  operations: BasicOperations,
  path: string,
  callOptions: CallOptions,
): Promise<{ readonly path: string; readonly stat: Stat } | undefined> {
  const parent = parentPath(path);
  const isBounded = callOptions.signal !== undefined || callOptions.timeoutMs !== undefined;
  const names = await (isBounded ? listByPrefix(operations, parent, callOptions) : sharedListing(operations, parent));
  const name = names.get(nodeName(path));
  if (name === undefined) return undefined;
  const found = joinPath(parent, name);
  const stat = await operations.exists(found, callOptions);
  return stat === undefined ? undefined : { path: found, stat };
}

/** The sequential children of `parent` by their requested names, after all earlier writes. */
async function listByPrefix(
  operations: BasicOperations,
  parent: string,
  callOptions: CallOptions,
): Promise<ReadonlyMap<string, string>> {
  const children = await quorumRead(operations, parent, callOptions, () =>
    ignoreNoNode(operations.children(parent, callOptions)),
  );
  const names = new Map<string, string>();
  for (const name of children ?? []) {
    for (const prefix of prefixesOf(name)) names.set(prefix, name);
  }
  return names;
}

/** The listings that have not started yet, by parent. */
const dueListings = new WeakMap<BasicOperations, Map<string, ReturnType<typeof listByPrefix>>>();

/** One lost connection fails all creates in flight together. A listing for each of them would cost quadratic time. */
function sharedListing(operations: BasicOperations, parent: string): ReturnType<typeof listByPrefix> {
  const due = dueListings.get(operations) ?? new Map<string, ReturnType<typeof listByPrefix>>();
  const listing =
    due.get(parent) ??
    Promise.resolve().then(() => {
      due.delete(parent);
      return listByPrefix(operations, parent, {});
    });
  dueListings.set(operations, due.set(parent, listing));
  return listing;
}

/**
 * Creates the missing ancestors of a path, all in one write: the server takes them in order. Ancestors that exist already, or that another client
 * creates meanwhile, are fine.
 *
 * @returns a refusal, which may mean nothing: without write permission in the parent, a server refuses to create even an existing znode
 */
export async function createParents(
  serverPaths: readonly string[],
  create: (serverPath: string) => Promise<unknown>,
): Promise<NoAuthError | undefined> {
  let refused: NoAuthError | undefined;
  for (const result of await Promise.allSettled(serverPaths.map(create))) {
    if (result.status === "fulfilled" || result.reason instanceof NodeExistsError) continue;
    if (result.reason instanceof NoAuthError) refused = result.reason;
    else if (!(result.reason instanceof NoNodeError)) throw result.reason;
  }
  return refused;
}

/** Creates a container, so that the server removes it once it is empty; on servers before 3.5.3, creates a persistent znode. */
export async function createContainerOrPersistent(
  caller: RequestExecutor,
  serverPath: string,
  acl: readonly Acl[],
  callOptions: CallOptions,
): Promise<void> {
  const request = { path: serverPath, data: caller.noData, acl };
  try {
    await caller.call({ ...request, op: "createContainer", flags: CreateMode.container }, "write", callOptions);
  } catch (error) {
    if (!(error instanceof UnsupportedError)) throw error;
    await caller.call({ ...request, op: "create2", flags: CreateMode.persistent }, "write", callOptions);
  }
}
