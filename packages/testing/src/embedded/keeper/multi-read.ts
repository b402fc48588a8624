import {
  GetChildrenReply,
  GetDataReply,
  MultiHeader,
  type MultiReply,
  MultiResults,
  OpCode,
  type Operation,
  type Writer,
} from "@quorate/protocol";

/** Keeper reports a failed read with the read's own type and no body. ZooKeeper sends an entry of the type `error`. */
export function writeMultiRead(writer: Writer, { operations }: Operation<"multiRead">, { results }: MultiReply): void {
  for (const [index, { op }] of operations.entries()) {
    const result = results[index];
    MultiHeader.write(writer, { type: OpCode[op], done: false, err: result?.op === "error" ? result.err : 0 });
    if (result?.op === "getData") GetDataReply.write(writer, result);
    else if (result?.op === "getChildren") GetChildrenReply.write(writer, result);
  }
  MultiResults.write(writer, []);
}
