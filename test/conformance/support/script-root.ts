import type { Acl } from "@quorate/core";
import type { Operation } from "@quorate/protocol";

/** The server-specific values that a script's paths and ACLs are resolved against. */
export interface ScriptRoot {
  /** Path of the znode that is the script's root. */
  readonly base: string;
  /** The client's address as the server sees it; `ADDRESS` in a script's ACLs. */
  readonly address: string;
}

/** Marks a path to be sent unchanged, without the script's root. */
export function verbatim(path: string): string {
  return `!${path}`;
}

/** Resolves an operation's paths and ACLs for sending. */
export function resolveOperation(operation: Operation, root: ScriptRoot): Operation {
  const changed: Record<string, unknown> = { ...operation };
  if ("path" in operation) changed["path"] = resolvePath(operation.path, root);
  if ("prefixPath" in operation) changed["prefixPath"] = resolvePath(operation.prefixPath, root);
  if ("acl" in operation) changed["acl"] = resolveAcl(operation.acl, root);
  if ("operations" in operation) {
    const members: readonly object[] = operation.operations;
    changed["operations"] = members.map((member) => resolveOperation(member as Operation, root));
  }
  return changed as unknown as Operation;
}

function resolvePath(path: string, { base }: ScriptRoot): string {
  if (path.startsWith("!")) return path.slice(1);
  return path === "/" ? base : `${base}${path}`;
}

function resolveAcl(acl: readonly Acl[], { address }: ScriptRoot): readonly Acl[] {
  return acl.map(({ perms, id }) => ({ perms, id: { ...id, id: id.id.replace("ADDRESS", address) } }));
}
