import { CreateMode, type MultiOperation, type Operation, type OperationName, type Reply } from "@quorate/protocol";
import { newStat } from "../znode/new-stat.ts";

type Ask = <Name extends OperationName>(operation: Operation<Name>) => Promise<Reply<Name>>;
type Creation = Operation<"create2">;
/** A connection's answer to `create`, with the zxid of that create. */
export type Created = Reply<"create"> & { readonly zxid: bigint };

const sequential: ReadonlySet<number> = new Set([CreateMode.persistentSequential, CreateMode.ephemeralSequential]);

/** Servers before 3.5 have no `create2`: this asks them for `create` instead, and finds out the stat that goes with it. */
export function withoutCreate2<Name extends OperationName>(
  ask: Ask,
  sessionId: bigint,
  operation: Operation<Name>,
): Promise<Reply<Name>>;
export function withoutCreate2(ask: Ask, sessionId: bigint, operation: Operation): Promise<unknown> {
  if (operation.op === "create2") return create(ask, sessionId, operation);
  if (operation.op === "multi") return ask({ ...operation, operations: operation.operations.map(plain) });
  return ask(operation);
}

function plain(operation: MultiOperation): MultiOperation {
  return operation.op === "create2" ? { ...operation, op: "create" } : operation;
}

/**
 * Creates a znode and composes its first stat. Everything in it is known without asking, except the server's time, which is looked up. If the lookup
 * fails, the znode was created all the same; and the stat never shows later changes by others. If the znode or the connection is gone already, the
 * times are 0.
 */
async function create(ask: Ask, sessionId: bigint, operation: Creation): Promise<Reply<"create2">> {
  const { path: asked, flags } = operation;
  const look = (path: string): Promise<Reply<"exists"> | undefined> =>
    ask({ op: "exists", path, watch: false }).catch(() => undefined);
  const creating = ask({ ...operation, op: "create" });
  // The lookup leaves together with the create, unless the server makes the name: so answers keep the order of their requests.
  const early = sequential.has(flags) ? undefined : look(asked);
  const { path, zxid } = (await creating) as Created;
  const found = (await (early ?? look(path)))?.stat;
  const time = found?.czxid === zxid ? found.ctime : 0n;
  const stat = newStat(operation, { zxid, time, sessionId });
  return { path, stat };
}
