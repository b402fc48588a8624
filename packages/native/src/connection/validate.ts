import { types } from "node:util";
import { UnsupportedError } from "@quorate/core";
import { requestTooLargeError } from "@quorate/core/driver";
import { describeValue, errorFromServer } from "@quorate/core/internal";
import { EncodingError, ErrorCode, type Operation, operations, Writer } from "@quorate/protocol";

/** A request is small apart from its data and paths. */
const overheadBytes = 4096;

/**
 * Returns an error for arguments that the binding would silently misinterpret or crash on; undefined if there are none.
 */
export function validateOperation(operation: Operation, maxRequestBytes: number): Error | undefined {
  const { op } = operation;
  const context = { op, path: "path" in operation ? operation.path : undefined };
  const wrong = stringsOf(operation).find((text) => typeof text !== "string");
  if (wrong !== undefined) return new EncodingError(`${op}: paths and names must be strings`, context);
  // A null character would terminate the C string early. A server would return the same error.
  if (stringsOf(operation).some((text) => text.includes("\0")))
    return errorFromServer(ErrorCode.BAD_ARGUMENTS, context);
  if ("version" in operation && !isInt32(operation.version)) {
    return new EncodingError(
      `${op}: version must be a 32-bit integer, got ${describeValue(operation.version)}`,
      context,
    );
  }
  if ("flags" in operation && !isInt32(operation.flags)) {
    return new EncodingError(`${op}: flags must be a 32-bit integer, got ${describeValue(operation.flags)}`, context);
  }
  if ("data" in operation && operation.data !== null && !types.isUint8Array(operation.data)) {
    return new EncodingError(`${op}: data must be a Uint8Array or null`, context);
  }
  if (operation.op === "reconfig" && !Number.isSafeInteger(Number(operation.curConfigId))) {
    const message = `${op}: the native driver does not support configuration versions above 2^53`;
    return new UnsupportedError(message, { op, capability: "reconfig" });
  }
  return "data" in operation ? sizeError(operation, maxRequestBytes) : undefined;
}

/** A BigInt would crash the process. */
function isInt32(value: unknown): boolean {
  return typeof value === "number" && (value | 0) === value;
}

function stringsOf(operation: Operation): readonly string[] {
  const found = "path" in operation ? [operation.path] : [];
  if ("acl" in operation) found.push(...operation.acl.flatMap(({ id }) => [id.scheme, id.id]));
  if (operation.op === "reconfig") {
    const { joiningServers, leavingServers, newMembers } = operation;
    found.push(...[joiningServers, leavingServers, newMembers].flatMap((list) => list ?? []));
  }
  return found;
}

/** The server closes the connection if a request exceeds its size limit. */
function sizeError(
  operation: Extract<Operation, { readonly data: Uint8Array | null }>,
  maxRequestBytes: number,
): Error | undefined {
  if ((operation.data?.length ?? 0) + 3 * operation.path.length + overheadBytes < maxRequestBytes) return undefined;
  const writer = new Writer();
  writer.int(0);
  writer.int(0);
  operations[operation.op].request.write(writer, operation as never);
  return writer.length > maxRequestBytes ? requestTooLargeError(operation, writer.length, maxRequestBytes) : undefined;
}
