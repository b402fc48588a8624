import { type CallOptions, type Client, NoAuthError, NoNodeError } from "@quorate/core";
import { ErrorCode } from "@quorate/protocol";

/**
 * A client to which an unreadable znode looks missing, so that a recipe lists the others instead of failing. Use it
 * only to read.
 *
 * @param unreadable receives the paths of those znodes
 */
export function readablePart(client: Client, unreadable: Set<string>): Client {
  const read = (op: "exists" | "get" | "children") => (path: string, options?: CallOptions) =>
    client[op](path, options).catch((error: unknown) => {
      if (!(error instanceof NoAuthError)) throw error;
      unreadable.add(path);
      if (op !== "exists") throw new NoNodeError(ErrorCode.NO_NODE, { op, path });
    });
  return new Proxy(client, {
    get(_, name) {
      if (name === "exists" || name === "get" || name === "children") return read(name);
      const member: unknown = Reflect.get(client, name);
      // A method needs the real client for its private fields.
      return typeof member === "function" ? member.bind(client) : member;
    },
  });
}
