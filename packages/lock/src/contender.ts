import { hostname } from "node:os";
import { pid } from "node:process";
import { type Client, InvalidArgumentError, type Znode } from "@quorate/core";
import { callOptionNames, catchNoAuth, describeValue, hex, joinPath } from "@quorate/core/internal";
import { type CallOptions, ignoreNoNode, sortContenders, type WaitQueue, withDeadline } from "@quorate/core/recipe";

/** A process that holds a lock or waits for it. */
export interface LockContender {
  /** The path of its znode. */
  readonly path: string;
  /** The `id` option of its lock, or kazoo's identifier. Undefined if its znode has none, and after somebody asked it to hand the lock over. */
  readonly id: string | undefined;
  /** The name of its host; for Curator, the address. */
  readonly host: string | undefined;
  /** The session that its znode belongs to. */
  readonly sessionId: bigint;
  /** The token of its present or future lease. With `handOffs`, the token of the first task. */
  readonly fencingToken: bigint;
  /** The time at which it lined up, milliseconds since 1970 by the server's clock: for people to read. */
  readonly since: number;
  /** Set if this client may not read its znode. Then only its presence is known, and its numbers are -1. */
  readonly unreadable?: true;
}

/** Curator's request to hand a lock over, as written to the holder's znode. */
export const revokeMessage = "__REVOKE__";

/**
 * The data of a contender's znode, which names the contender.
 *
 * @throws InvalidArgumentError
 */
export function contenderData(id: string = `${pid}@${hostname()}`): string {
  if (typeof id !== "string" || id === "") throw new InvalidArgumentError("id is not a text", { op: "lock" });
  return JSON.stringify({ id, host: hostname() });
}

/** All contenders in line, the first one first. Leaves out contenders that go away during the read. */
export function contendersIn(client: Client, line: WaitQueue, callOptions: CallOptions): Promise<LockContender[]> {
  return withDeadline(callOptions, { op: "queue", path: line.directory, options: callOptionNames }, async (inner) => {
    const found = (await namesIn(client, line, inner)).map((name) => contenderAt(client, line, name, inner));
    return (await Promise.all(found)).filter((contender) => contender !== undefined);
  });
}

/** The first contender in line. */
export async function firstIn(
  client: Client,
  line: WaitQueue,
  callOptions: CallOptions,
): Promise<LockContender | undefined> {
  for (;;) {
    const [first] = await namesIn(client, line, callOptions);
    if (first === undefined) return undefined;
    const contender = await contenderAt(client, line, first, callOptions);
    if (contender !== undefined) return contender;
  }
}

/** The names of the contenders in line, the first one first. */
async function namesIn(
  client: Client,
  { directory, marker, others = [] }: WaitQueue,
  callOptions: CallOptions,
): Promise<string[]> {
  const names = (await ignoreNoNode(client.children(directory, callOptions))) ?? [];
  return sortContenders(names, marker, ...others).map(({ name }) => name);
}

async function contenderAt(
  client: Client,
  { directory }: WaitQueue,
  name: string,
  callOptions: CallOptions,
): Promise<LockContender | undefined> {
  const path = joinPath(directory, name);
  const znode = await ignoreNoNode(catchNoAuth(client.get(path, callOptions)));
  return znode === undefined ? undefined : contenderOf(path, znode);
}

/** The contender behind a znode that the caller has read already, such as a cache that follows many locks. */
export function contenderOf(path: string, znode: Pick<Znode, "data" | "stat"> | "unreadable"): LockContender {
  if (znode === "unreadable") {
    return { path, id: undefined, host: undefined, sessionId: -1n, fencingToken: -1n, since: -1, unreadable: true };
  }
  const { ephemeralOwner: sessionId, czxid: fencingToken, ctime } = znode.stat;
  return { path, ...identity(znode.data), sessionId, fencingToken, since: Number(ctime) };
}

/** Reads the data that our locks write, Curator's (its address) and kazoo's (its identifier). */
function identity(data: Uint8Array | null): Pick<LockContender, "id" | "host"> {
  const text = data === null ? "" : Buffer.from(data).toString();
  if (text === "" || text === revokeMessage) return { id: undefined, host: undefined };
  try {
    const told = JSON.parse(text) as { readonly id?: unknown; readonly host?: unknown } | null;
    if (typeof told?.id === "string" && typeof told.host === "string") return { id: told.id, host: told.host };
  } catch {
    // Plain text.
  }
  const isAddress = /^(\d{1,3}\.){3}\d{1,3}$|^[\da-f]*:[\da-f:.]*(%\w+)?$/i.test(text);
  return isAddress ? { id: undefined, host: text } : { id: text, host: undefined };
}

/** Describes the holder of one of these lines for people. Undefined if there is none, or if none is found in time. */
export async function holderIn(
  client: Client,
  lines: readonly WaitQueue[],
  timeoutMs: number,
): Promise<string | undefined> {
  const looking = lines.map(async (line) => {
    const context = { op: "holder", path: line.directory };
    const holder = await withDeadline({ timeoutMs }, context, () => sharedFirstIn(client, line, timeoutMs));
    return holder && `${line.directory} is held by ${nameOf(holder)}`;
  });
  const found = await Promise.allSettled(looking);
  return found.flatMap((each) => (each.status === "fulfilled" && each.value) || [])[0];
}

/** The lookups in flight, by client and wait queue. */
const lookups = new WeakMap<Client, Map<string, Promise<LockContender | undefined>>>();

/** Waiters that time out together share one listing. */
function sharedFirstIn(client: Client, line: WaitQueue, timeoutMs: number): Promise<LockContender | undefined> {
  const key = JSON.stringify([line.directory, line.marker, line.others]);
  const inFlight = lookups.get(client) ?? new Map<string, Promise<LockContender | undefined>>();
  const lookup =
    inFlight.get(key) ??
    withDeadline({ timeoutMs }, { op: "holder", path: line.directory }, (inner) =>
      firstIn(client, line, inner),
    ).finally(() => inFlight.delete(key));
  lookups.set(client, inFlight.set(key, lookup));
  return lookup;
}

function nameOf({ path, id, host, sessionId, since, unreadable }: LockContender): string {
  if (unreadable) return `${path}, which may not be read`;
  const name = id ?? host;
  const session = `session ${hex(sessionId)}`;
  // oxlint-disable-next-line no-restricted-globals -- for people to read
  const time = new Date(since).toISOString();
  return `${name === undefined ? session : `${describeValue(name)} (${session})`} since ${time}`;
}
