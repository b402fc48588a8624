import {
  type Create2Reply,
  CreateMode,
  ErrorCode,
  type MultiOperation,
  type MultiReply,
  type MultiResult,
  type OperationTypes,
  Permission,
  type SetAclRequest,
  type SetDataRequest,
  type StatReply,
  type VersionedRequest,
} from "@quorate/protocol";
import { internAcl } from "../acl/access-control.ts";
import type { ServerState } from "../server-state.ts";
import { parentOf } from "../tree/paths.ts";
import type { Transaction } from "../tree/znode.ts";
import { checkHasParent, checkNotReserved, checkPath, checkQuota, checkVersion, existing } from "./checks.ts";
import { type Created, type Creation, create } from "./create.ts";
import { MalformedRequestError, RequestError, requestError } from "./outcome.ts";
import type { RequestContext } from "./request-context.ts";

type WriteName =
  | "create"
  | "create2"
  | "createContainer"
  | "createTtl"
  | "delete"
  | "setData"
  | "setAcl"
  | "multi"
  | "reconfig";

type WriteHandler<Name extends WriteName> = (
  server: ServerState,
  caller: RequestContext,
  request: OperationTypes[Name]["request"],
  transaction: Transaction,
) => OperationTypes[Name]["reply"];

function setAcl(server: ServerState, { identities }: RequestContext, { path, acl, version }: SetAclRequest): StatReply {
  checkPath(path);
  checkNotReserved(server, path);
  const resolved = server.access.resolve(acl, identities);
  const node = existing(server, path);
  server.access.check(node.acl, Permission.admin, identities);
  checkVersion(node.aversion, version);
  return { stat: server.tree.setAcl(path, internAcl(resolved)).stat() };
}

function withStat({ path, node }: Created): Create2Reply {
  return { path, stat: node.stat() };
}

/** Requests that consume a zxid, even if they fail. */
export const writes: { readonly [Name in WriteName]: WriteHandler<Name> } = {
  create: (server, caller, request, transaction) => ({
    path: create(server, caller, { op: "create", request }, transaction).path,
  }),
  create2: (server, caller, request, transaction) =>
    withStat(create(server, caller, { op: "create2", request }, transaction)),
  createContainer: (server, caller, request, transaction) =>
    withStat(create(server, caller, { op: "createContainer", request }, transaction)),
  createTtl: (server, caller, request, transaction) =>
    withStat(create(server, caller, { op: "createTtl", request }, transaction)),
  delete: (server, caller, request, transaction) => {
    deleteNode(server, caller, request, transaction);
    return {};
  },
  setData,
  setAcl,
  multi,
  /** This is the response of a standalone server with the default configuration. */
  reconfig: () => {
    throw requestError(ErrorCode.RECONFIG_DISABLED);
  },
};

/** Applies the operations atomically. A failure is reported in the operation's result, not in the reply header. */
function multi(
  server: ServerState,
  caller: RequestContext,
  { operations }: { readonly operations: readonly MultiOperation[] },
  transaction: Transaction,
): MultiReply {
  let at = 0;
  try {
    const results = server.tree.atomically(() =>
      operations.map((operation, index) => {
        at = index;
        return apply(server, caller, operation, transaction);
      }),
    );
    return { results };
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    return { results: operations.map((_, index) => failed(index, at, error.errorCode)) };
  }
}

/** The operations before the failed one also get an error result, with code 0. */
function failed(index: number, at: number, errorCode: number): MultiResult {
  if (index === at) return { op: "error", err: errorCode };
  return { op: "error", err: index < at ? 0 : ErrorCode.RUNTIME_INCONSISTENCY };
}

function apply(
  server: ServerState,
  caller: RequestContext,
  operation: MultiOperation,
  transaction: Transaction,
): MultiResult {
  switch (operation.op) {
    case "create":
    case "create2":
    case "createContainer":
    case "createTtl":
      return createMember(server, caller, operation, transaction);
    case "delete":
      deleteNode(server, caller, operation, transaction);
      return { op: "delete" };
    case "setData":
      return { op: "setData", ...setData(server, caller, operation, transaction) };
    case "check":
      checkNode(server, caller, operation);
      return { op: "check" };
  }
}

/**
 * In a multi, the flags determine the kind of znode regardless of the opcode. Containers and TTL nodes return a stat,
 * and so does `create2` in the releases that support it there.
 */
function createMember(
  server: ServerState,
  caller: RequestContext,
  operation: Extract<MultiOperation, { op: `create${string}` }>,
  transaction: Transaction,
): MultiResult {
  const creation = creationOf(server, operation);
  const { path, node } = create(server, caller, creation, transaction);
  return creation.op === "create" ? { op: "create", path } : { op: "create2", path, stat: node.stat() };
}

function creationOf(server: ServerState, operation: Extract<MultiOperation, { op: `create${string}` }>): Creation {
  if (server.rules.unknown.has(operation.op)) throw new MalformedRequestError();
  const { flags } = operation;
  if (flags === CreateMode.persistentWithTtl || flags === CreateMode.persistentSequentialWithTtl) {
    if (operation.op !== "createTtl") throw new MalformedRequestError();
    return { op: "createTtl", request: operation };
  }
  const op = operation.op === "create2" && server.rules.multiHasCreate2 ? "create2" : "create";
  return { op: flags === CreateMode.container ? "createContainer" : op, request: operation };
}

function deleteNode(
  server: ServerState,
  { identities }: RequestContext,
  { path, version }: VersionedRequest,
  transaction: Transaction,
): void {
  checkHasParent(path);
  checkNotReserved(server, path);
  if (server.tree.isSystemPath(path)) throw requestError(ErrorCode.BAD_ARGUMENTS);
  server.access.check(existing(server, parentOf(path)).acl, Permission.delete, identities);
  const node = existing(server, path);
  checkVersion(node.version, version);
  if (node.children.size > 0) throw requestError(ErrorCode.NOT_EMPTY);
  server.tree.delete(path, transaction);
}

function setData(
  server: ServerState,
  { identities }: RequestContext,
  { path, data, version }: SetDataRequest,
  transaction: Transaction,
): StatReply {
  checkPath(path);
  checkNotReserved(server, path);
  const node = existing(server, path);
  server.access.check(node.acl, Permission.write, identities);
  checkVersion(node.version, version);
  checkQuota(server, path, { count: 0, bytes: (data?.length ?? 0) - (node.data?.length ?? 0) });
  return { stat: server.tree.setData(path, data, transaction).stat() };
}

/** Checks that a znode exists, is readable and has the given version. This makes a transaction conditional. */
export function checkNode(
  server: ServerState,
  { identities }: RequestContext,
  { path, version }: VersionedRequest,
): void {
  checkPath(path);
  const node = existing(server, path);
  server.access.check(node.acl, Permission.read, identities);
  checkVersion(node.version, version);
}
