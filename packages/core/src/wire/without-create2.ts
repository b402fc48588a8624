import { CreateMode, type MultiOperation, type Operation, type OperationName, type Reply } from "@quorate/protocol";
import { newStat } from "../znode/new-stat.ts";

type Ask = <Name extends OperationName>(operation: Operation<Name>) => Promise<Reply<Name>>;
type Creation = Operation<"create2">;
/** The reply to `create`, to which the connection adds the zxid. */
export type Created = Reply<"create"> & { readonly zxid: bigint };

const sequential: ReadonlySet<number> = new Set([CreateMode.persistentSequential, CreateMode.ephemeralSequential]);

/** Emulates `create2` for servers before 3.5: sends `create` and reconstructs the stat. */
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
 * Creates a znode and builds its initial stat. Only the server's timestamp needs a read. A failed read does not fail
 * the create, and the stat never reflects later changes by other clients. If the znode is already deleted or the
 * connection is lost, the timestamps are 0.
 */
async function create(ask: Ask, sessionId: bigint, operation: Creation): Promise<Reply<"create2">> {
  const { path: asked, flags } = operation;
  const look = (path: string): Promise<Reply<"exists"> | undefined> =>
    ask({ op: "exists", path, watch: false }).catch(() => undefined);
  const creating = ask({ ...operation, op: "create" });
  // Pipeline the read with the create, so that replies keep their request order. A sequential name has to come from the
  // server first.
  const early = sequential.has(flags) ? undefined : look(asked);
  const { path, zxid } = (await creating) as Created;
  const found = (await (early ?? look(path)))?.stat;
  const time = found?.czxid === zxid ? found.ctime : 0n;
  const stat = newStat(operation, { zxid, time, sessionId });
  return { path, stat };
}
