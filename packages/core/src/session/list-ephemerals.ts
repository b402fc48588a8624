import { ignoreNoNode, NoAuthError, NoNodeError } from "../errors/server-errors.ts";
import { quorumSync } from "../operations/quorum-read.ts";
import type { Route } from "../operations/route.ts";
import { systemRandom } from "../runtime/random.ts";
import { joinPath, parentPath, prefixesOf } from "../znode/path.ts";

export interface EphemeralsLink extends Pick<Route, "request" | "capabilities" | "sessionId"> {
  /** The highest zxid that the session has seen. */
  readonly seenZxid?: bigint | undefined;
  /** The creates that a server may still apply late. */
  readonly lostCreates?: { add(path: string): void; mayCreate(path: string): boolean };
}

/**
 * The server paths of a session's ephemeral znodes. Without `getEphemerals`, it checks only the given paths and those
 * with the given prefixes.
 *
 * @param prefixes the requested paths of sequential creates whose responses were lost
 */
export async function listEphemerals(
  link: EphemeralsLink,
  paths: readonly string[],
  prefixes: readonly string[],
): Promise<ReadonlySet<string>> {
  // A create whose response was lost may still be in flight at the leader.
  await quorumSync((write) => link.request(write), link.capabilities, "/", systemRandom.uuid());
  if (link.capabilities.has("ephemerals")) {
    return new Set((await link.request({ op: "getEphemerals", prefixPath: "/" })).ephemerals);
  }
  const candidates = [...paths, ...(await withPrefixes(link, prefixes))];
  const owned = await Promise.all(candidates.map((path) => mayOwn(link, path)));
  return new Set(candidates.filter((_, index) => owned[index]));
}

async function withPrefixes(link: EphemeralsLink, prefixes: readonly string[]): Promise<string[]> {
  const wanted = new Set(prefixes);
  return (await listSiblings(link, prefixes)).filter((path) => prefixesOf(path).some((prefix) => wanted.has(prefix)));
}

/** The paths of all znodes in the directories of the given paths. */
export async function listSiblings(link: EphemeralsLink, paths: readonly string[]): Promise<string[]> {
  const listings = [...new Set(paths.map(parentPath))].map(async (parent) => {
    const listing = await ignoreNoNode(link.request({ op: "getChildren", path: parent, watch: false }));
    return (listing?.children ?? []).map((name) => joinPath(parent, name));
  });
  return (await Promise.all(listings)).flat();
}

async function mayOwn(link: EphemeralsLink, path: string): Promise<boolean> {
  try {
    return (await link.request({ op: "exists", path, watch: false })).stat.ephemeralOwner === link.sessionId;
  } catch (error) {
    if (error instanceof NoNodeError) return false;
    if (error instanceof NoAuthError) return true;
    throw error;
  }
}
