import {
  CheckVersionRequest,
  type Codec,
  OpCode,
  type OperationName,
  type OperationTypes,
  operations,
  SetWatches2Request,
  SetWatchesRequest,
  type VersionedRequest,
} from "@quorate/protocol";
import type { WireOp } from "../../proxy/reply-drop.ts";
import type { ServerState } from "../server-state.ts";
import type { Transaction } from "../tree/znode.ts";
import { reads } from "./reads.ts";
import type { RequestContext } from "./request-context.ts";
import { checkNode, writes } from "./writes.ts";

/** The server's implementation of one operation. The request and reply types are erased here. */
export interface Command {
  readonly name: WireOp;
  readonly request: Codec<unknown>;
  readonly reply: Codec<unknown>;
  /** A write consumes a zxid, even if it fails. */
  readonly isWrite: boolean;
  /** Whether a read-only server executes it. */
  readonly isForReadOnly: boolean;
  /** Returns the reply, or undefined to send no response. */
  run(server: ServerState, caller: RequestContext, request: unknown, transaction: Transaction): unknown;
}

const nothing: Codec<unknown> = { read: () => ({}), write: () => {} };

type Handler<Request, Reply> = (
  server: ServerState,
  caller: RequestContext,
  request: Request,
  transaction: Transaction,
) => Reply;

function command<Name extends OperationName>(
  name: Name,
  isWrite: boolean,
  run: Handler<OperationTypes[Name]["request"], OperationTypes[Name]["reply"]>,
): Command {
  const { request, reply } = operations[name] as { request: Codec<unknown>; reply: Codec<unknown> };
  return { name, request, reply, isWrite, isForReadOnly: !isWrite && name !== "sync", run: run as Command["run"] };
}

/** Defines a request that drivers send internally. Its response has no body. */
function internalCommand<Request>(name: WireOp, request: Codec<Request>, run: Handler<Request, void>): Command {
  const withoutBody: Command["run"] = (server, caller, value, transaction) => {
    run(server, caller, value as Request, transaction);
    return {};
  };
  return {
    name,
    request: request as Codec<unknown>,
    reply: nothing,
    isWrite: false,
    isForReadOnly: true,
    run: withoutBody,
  };
}

const noPersistentWatches = { persistentWatches: [], persistentRecursiveWatches: [] };

/** A `check` outside a multi. Up to 3.8, the server sends no response if it succeeds. */
const check: Command = {
  name: "check",
  request: CheckVersionRequest as Codec<unknown>,
  reply: nothing,
  isWrite: true,
  isForReadOnly: false,
  run: (server, caller, request) => checkNode(server, caller, request as VersionedRequest),
};

const all: readonly Command[] = [
  ...Object.entries(writes).map(([name, run]) => command(name as OperationName, true, run as never)),
  ...Object.entries(reads).map(([name, run]) => command(name as OperationName, false, run as never)),
  check,
  internalCommand("ping", nothing, () => {}),
  internalCommand("setWatches", SetWatchesRequest, (server, { watcher }, request) =>
    server.watches.restore({ ...request, ...noPersistentWatches }, server.tree, watcher),
  ),
  internalCommand("setWatches2", SetWatches2Request, (server, { watcher }, request) =>
    server.watches.restore(request, server.tree, watcher),
  ),
];

/** The commands by opcode. */
export const commands: ReadonlyMap<number, Command> = new Map(all.map((entry) => [OpCode[entry.name], entry]));
