import type { Id } from "@quorate/protocol";
import type { Session } from "../sessions/session-tracker.ts";
import type { Watcher } from "../watches/watch-table.ts";

/** The session and connection that a request came from. */
export interface RequestContext {
  readonly session: Session;
  /** The identities of the connection, its address included. */
  readonly identities: readonly Id[];
  readonly watcher: Watcher;
}

/** The paths in a decoded request. */
export function pathsOf(request: unknown): readonly string[] {
  if (typeof request !== "object" || request === null) return [];
  if ("operations" in request) return (request.operations as readonly unknown[]).flatMap(pathsOf);
  if ("path" in request) return [request.path as string];
  return "prefixPath" in request ? [request.prefixPath as string] : [];
}
