import { OpCode } from "./codes.ts";
import { type Codec, nothing, type Writer } from "./jute.ts";
import {
  type MultiOperation,
  MultiOperations,
  type MultiReadOperation,
  MultiReadOperations,
  type MultiResult,
  MultiResults,
} from "./multi.ts";
import {
  AddWatchRequest,
  CheckWatchesRequest,
  Create2Reply,
  CreateReply,
  CreateRequest,
  CreateTtlRequest,
  DeleteRequest,
  ErrorReply,
  ExistsReply,
  ExistsRequest,
  GetAclReply,
  GetAclRequest,
  GetAllChildrenNumberReply,
  GetAllChildrenNumberRequest,
  GetChildren2Reply,
  GetChildren2Request,
  GetChildrenReply,
  GetChildrenRequest,
  GetDataReply,
  GetDataRequest,
  GetEphemeralsReply,
  GetEphemeralsRequest,
  GetSaslRequest,
  type PathReply,
  type PathRequest,
  ReconfigRequest,
  RemoveWatchesRequest,
  type SaslToken,
  SetAclReply,
  SetAclRequest,
  SetDataReply,
  SetDataRequest,
  SetSaslResponse,
  type StatReply,
  SyncReply,
  SyncRequest,
  type VersionedRequest,
  type WatchableRequest,
  WhoAmIReply,
} from "./records.ts";

/**
 * Every request that a client can make in a session, with its reply. This excludes the requests that a driver sends by
 * itself (ping, auth, setWatches), and `check` outside a multi, to which servers up to 3.8 never respond if it
 * succeeds.
 */
export interface OperationTypes {
  create: { request: CreateRequest; reply: PathReply };
  create2: { request: CreateRequest; reply: Create2Reply };
  createContainer: { request: CreateRequest; reply: Create2Reply };
  createTtl: { request: CreateTtlRequest; reply: Create2Reply };
  delete: { request: VersionedRequest; reply: object };
  exists: { request: WatchableRequest; reply: StatReply };
  getData: { request: WatchableRequest; reply: GetDataReply };
  setData: { request: SetDataRequest; reply: StatReply };
  getAcl: { request: PathRequest; reply: GetAclReply };
  setAcl: { request: SetAclRequest; reply: StatReply };
  getChildren: { request: WatchableRequest; reply: GetChildrenReply };
  getChildren2: { request: WatchableRequest; reply: GetChildren2Reply };
  sync: { request: PathRequest; reply: PathReply };
  multi: { request: { readonly operations: readonly MultiOperation[] }; reply: MultiReply };
  multiRead: { request: { readonly operations: readonly MultiReadOperation[] }; reply: MultiReply };
  reconfig: { request: ReconfigRequest; reply: GetDataReply };
  addWatch: { request: AddWatchRequest; reply: ErrorReply };
  checkWatches: { request: RemoveWatchesRequest; reply: object };
  removeWatches: { request: RemoveWatchesRequest; reply: object };
  getEphemerals: { request: GetEphemeralsRequest; reply: GetEphemeralsReply };
  getAllChildrenNumber: { request: PathRequest; reply: GetAllChildrenNumberReply };
  whoAmI: { request: object; reply: WhoAmIReply };
  sasl: { request: SaslToken; reply: SaslToken };
  closeSession: { request: object; reply: object };
}

/** One result for each operation, in the same order. */
export interface MultiReply {
  readonly results: readonly MultiResult[];
}

/** The names of the operations, as used in {@link Operation}. */
export type OperationName = keyof OperationTypes;

/** A request as a discriminated union: `{ op: "getData", path: "/a", watch: false }`. */
export type Operation<Name extends OperationName = OperationName> = {
  [Op in Name]: { readonly op: Op } & OperationTypes[Op]["request"];
}[Name];

/** The server's reply to an operation. */
export type Reply<Name extends OperationName = OperationName> = OperationTypes[Name]["reply"];

/** One operation on the wire: its code, the body of its request, and the body of a reply whose `err` is 0. */
export interface OperationCodec<Name extends OperationName> {
  readonly type: number;
  readonly request: Codec<OperationTypes[Name]["request"]>;
  readonly reply: Codec<OperationTypes[Name]["reply"]>;
}

function wrapped<K extends string, T>(key: K, codec: Codec<T>): Codec<{ readonly [P in K]: T }> {
  return {
    read: (reader) => ({ [key]: codec.read(reader) }) as { readonly [P in K]: T },
    write: (writer, value) => codec.write(writer, value[key]),
  };
}

/** The wire format of each operation. A reply with a nonzero `err` has no body. */
export const operations: { readonly [Name in OperationName]: OperationCodec<Name> } = {
  create: { type: OpCode.create, request: CreateRequest, reply: CreateReply },
  create2: { type: OpCode.create2, request: CreateRequest, reply: Create2Reply },
  createContainer: { type: OpCode.createContainer, request: CreateRequest, reply: Create2Reply },
  createTtl: { type: OpCode.createTtl, request: CreateTtlRequest, reply: Create2Reply },
  delete: { type: OpCode.delete, request: DeleteRequest, reply: nothing },
  exists: { type: OpCode.exists, request: ExistsRequest, reply: ExistsReply },
  getData: { type: OpCode.getData, request: GetDataRequest, reply: GetDataReply },
  setData: { type: OpCode.setData, request: SetDataRequest, reply: SetDataReply },
  getAcl: { type: OpCode.getAcl, request: GetAclRequest, reply: GetAclReply },
  setAcl: { type: OpCode.setAcl, request: SetAclRequest, reply: SetAclReply },
  getChildren: { type: OpCode.getChildren, request: GetChildrenRequest, reply: GetChildrenReply },
  getChildren2: { type: OpCode.getChildren2, request: GetChildren2Request, reply: GetChildren2Reply },
  sync: { type: OpCode.sync, request: SyncRequest, reply: SyncReply },
  multi: {
    type: OpCode.multi,
    request: wrapped("operations", MultiOperations),
    reply: wrapped("results", MultiResults),
  },
  multiRead: {
    type: OpCode.multiRead,
    request: wrapped("operations", MultiReadOperations),
    reply: wrapped("results", MultiResults),
  },
  reconfig: { type: OpCode.reconfig, request: ReconfigRequest, reply: GetDataReply },
  addWatch: { type: OpCode.addWatch, request: AddWatchRequest, reply: ErrorReply },
  checkWatches: { type: OpCode.checkWatches, request: CheckWatchesRequest, reply: nothing },
  removeWatches: { type: OpCode.removeWatches, request: RemoveWatchesRequest, reply: nothing },
  getEphemerals: { type: OpCode.getEphemerals, request: GetEphemeralsRequest, reply: GetEphemeralsReply },
  getAllChildrenNumber: {
    type: OpCode.getAllChildrenNumber,
    request: GetAllChildrenNumberRequest,
    reply: GetAllChildrenNumberReply,
  },
  whoAmI: { type: OpCode.whoAmI, request: nothing, reply: WhoAmIReply },
  sasl: { type: OpCode.sasl, request: GetSaslRequest, reply: SetSaslResponse },
  closeSession: { type: OpCode.closeSession, request: nothing, reply: nothing },
};

const byType = new Map(Object.entries(operations).map(([name, { type }]) => [type, name as OperationName]));

/** The operation with this wire code, or undefined if the code is unknown. */
export function operationName(type: number): OperationName | undefined {
  return byType.get(type);
}

/**
 * Appends one request frame.
 *
 * @throws EncodingError if a value cannot be encoded. Nothing is appended in that case.
 */
export function writeRequest<Name extends OperationName>(
  writer: Writer,
  xid: number,
  operation: Operation<Name>,
): void {
  writer.frame(() => {
    const { type, request } = operations[operation.op];
    writer.int(xid);
    writer.int(type);
    request.write(writer, operation);
  });
}
