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
import type { Caller } from "./request-context.ts";
import { checkNode, writes } from "./writes.ts";

/** One operation as the server carries it out. Only the command knows the types of its request and reply. */
export interface Command {
  readonly name: WireOp;
  readonly request: Codec<unknown>;
  readonly reply: Codec<unknown>;
  /** A write takes a zxid, whether the server grants it or not. */
  readonly isWrite: boolean;
  /** Whether a server that is cut off from its quorum carries it out. */
  readonly isForReadOnly: boolean;
  /** Undefined: no reply at all. */
  run(server: ServerState, caller: Caller, request: unknown, transaction: Transaction): unknown;
}

const nothing: Codec<unknown> = { read: () => ({}), write: () => {} };

type Handler<Request, Reply> = (
  server: ServerState,
  caller: Caller,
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

/** Requests that drivers send of their own accord. The answer is a header alone. */
function own<Request>(name: WireOp, request: Codec<Request>, run: Handler<Request, void>): Command {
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

const noLastingWatches = { persistentWatches: [], persistentRecursiveWatches: [] };

/** A check on its own. Up to 3.8, the server never answers one that it grants. */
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
  own("ping", nothing, () => {}),
  own("setWatches", SetWatchesRequest, (server, { watcher }, request) =>
    server.watches.restore({ ...request, ...noLastingWatches }, server.tree, watcher),
  ),
  own("setWatches2", SetWatches2Request, (server, { watcher }, request) =>
    server.watches.restore(request, server.tree, watcher),
  ),
];

/** By their code on the wire. */
export const commands: ReadonlyMap<number, Command> = new Map(all.map((entry) => [OpCode[entry.name], entry]));
