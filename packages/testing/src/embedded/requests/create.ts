import { CreateMode, type CreateRequest, type CreateTtlRequest, ErrorCode, Permission } from "@quorate/protocol";
import { internAcl } from "../acl/access-control.ts";
import type { ServerState } from "../server-state.ts";
import { parentOf } from "../tree/paths.ts";
import { container, type Lifetime, persistent, type Transaction, type Znode } from "../tree/znode.ts";
import { checkHasParent, checkNotReserved, checkPath, checkQuota, existing } from "./checks.ts";
import { requestError } from "./outcome.ts";
import type { RequestContext } from "./request-context.ts";

/** The TTL is stored in 40 bits of the stat's `ephemeralOwner`. */
const maxTtlMs = (1n << 40n) - 1n;

export type Creation =
  | { readonly op: "create" | "create2" | "createContainer"; readonly request: CreateRequest }
  | { readonly op: "createTtl"; readonly request: CreateTtlRequest };

export interface Created {
  readonly path: string;
  readonly node: Znode;
}

/** Validates in the same order as ZooKeeper's PrepRequestProcessor, which determines the error if several apply. */
export function create(
  server: ServerState,
  caller: RequestContext,
  creation: Creation,
  transaction: Transaction,
): Created {
  const { request } = creation;
  const flags = createFlags(request.flags);
  // A release without containers does not know their flags either.
  if ((flags.isContainer || flags.isTtl) && server.rules.unknown.has("createContainer")) {
    throw requestError(ErrorCode.BAD_ARGUMENTS);
  }
  const ttlMs = creation.op === "createTtl" ? creation.request.ttl : -1n;
  if (flags.isTtl ? ttlMs <= 0n || ttlMs > maxTtlMs : creation.op === "createTtl") {
    throw requestError(ErrorCode.BAD_ARGUMENTS);
  }
  checkHasParent(request.path);
  const acl = server.access.resolve(request.acl, caller.identities);
  const parent = existing(server, parentOf(request.path));
  server.access.check(parent.acl, Permission.create, caller.identities);
  const path = flags.isSequential ? request.path + sequenceSuffix(parent.nextSequence(transaction)) : request.path;
  checkPath(path);
  checkNotReserved(server, path);
  if (server.tree.get(path) !== undefined) throw requestError(ErrorCode.NODE_EXISTS);
  if (parent.lifetime.kind === "ephemeral") throw requestError(ErrorCode.NO_CHILDREN_FOR_EPHEMERALS);
  checkQuota(server, path, { count: 1, bytes: request.data?.length ?? 0 });
  const lifetime = lifetimeOf(creation.op, flags, caller, ttlMs);
  const node = server.tree.create(
    path,
    { data: request.data, acl: internAcl(acl), lifetime },
    transaction,
    request.path,
  );
  return { path, node };
}

/**
 * The opcode determines the lifetime, not the flags: a plain create with the container flag creates an ordinary znode.
 */
function lifetimeOf(op: Creation["op"], flags: CreateFlags, caller: RequestContext, ttlMs: bigint): Lifetime {
  if (op === "createContainer") return container;
  if (op === "createTtl") return { kind: "ttl", ttlMs: Number(ttlMs) };
  return flags.isEphemeral ? { kind: "ephemeral", sessionId: caller.session.id } : persistent;
}

/** The decoded `flags` of a create request. */
interface CreateFlags {
  readonly isEphemeral: boolean;
  readonly isSequential: boolean;
  readonly isContainer: boolean;
  readonly isTtl: boolean;
}

function flagsOf(...set: readonly (keyof CreateFlags)[]): CreateFlags {
  const has = (flag: keyof CreateFlags): boolean => set.includes(flag);
  return {
    isEphemeral: has("isEphemeral"),
    isSequential: has("isSequential"),
    isContainer: has("isContainer"),
    isTtl: has("isTtl"),
  };
}

const modes: ReadonlyMap<number, CreateFlags> = new Map([
  [CreateMode.persistent, flagsOf()],
  [CreateMode.ephemeral, flagsOf("isEphemeral")],
  [CreateMode.persistentSequential, flagsOf("isSequential")],
  [CreateMode.ephemeralSequential, flagsOf("isEphemeral", "isSequential")],
  [CreateMode.container, flagsOf("isContainer")],
  [CreateMode.persistentWithTtl, flagsOf("isTtl")],
  [CreateMode.persistentSequentialWithTtl, flagsOf("isTtl", "isSequential")],
]);

/** @throws RequestError BAD_ARGUMENTS */
function createFlags(value: number): CreateFlags {
  const known = modes.get(value);
  if (known === undefined) throw requestError(ErrorCode.BAD_ARGUMENTS);
  return known;
}

/** Ten characters including any sign, like Java's `%010d`. */
function sequenceSuffix(number: number): string {
  return number < 0 ? `-${String(-number).padStart(9, "0")}` : String(number).padStart(10, "0");
}
