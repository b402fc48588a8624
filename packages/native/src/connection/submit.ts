import { type Operation, ProtocolError } from "@quorate/protocol";
import type { Handle } from "../binding/binding.ts";

/**
 * Submits a validated operation to the C client, which calls `done` with the server's result code or its own.
 *
 * @returns 0, or an error code, in which case `done` is not called
 */
export function submit(handle: Handle, operation: Operation, done: (code: number) => void): number {
  switch (operation.op) {
    case "create":
    case "create2":
    case "createContainer":
      return handle.a_create(operation.path, bytesOf(operation.data), operation.flags, done);
    case "createTtl": {
      const { path, data, flags, ttl } = operation;
      return handle.a_create_ttl(path, bytesOf(data), flags, ttl > maxInt ? 1 : Number(ttl), done);
    }
    case "delete":
      return handle.a_delete_(operation.path, operation.version, done);
    case "exists":
      return handle.a_exists(operation.path, operation.watch, done);
    case "getData":
      return handle.a_get(operation.path, operation.watch, done);
    case "setData":
      return handle.a_set(operation.path, bytesOf(operation.data), operation.version, done);
    case "getChildren":
      return handle.a_get_children(operation.path, operation.watch, done);
    case "getChildren2":
      return handle.a_get_children2(operation.path, operation.watch, done);
    case "setAcl": {
      const acl = operation.acl.map(({ perms, id }) => ({ perm: perms, scheme: id.scheme, auth: id.id }));
      return handle.a_set_acl(operation.path, operation.version, acl, done);
    }
    case "sync":
      return handle.a_sync(operation.path, done);
    case "reconfig": {
      const { joiningServers, leavingServers, newMembers, curConfigId } = operation;
      return handle.a_reconfig(joiningServers, leavingServers, newMembers, Number(curConfigId), done);
    }
    default:
      // Unreachable: the caller has already checked the capabilities.
      throw new ProtocolError(`the C client's binding does not support ${operation.op}`);
  }
}

/** The binding takes a TTL as an int32. The relay patches the full 64-bit value into the frame. */
const maxInt = 2n ** 31n - 1n;

/**
 * The binding would write null as the string "null". It gets an empty buffer instead, and the relay patches null into
 * the frame.
 */
function bytesOf(data: Uint8Array | null): Uint8Array {
  return data ?? new Uint8Array(0);
}
