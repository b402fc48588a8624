import type { ChildrenCache, Client, NodeCache, Znode } from "@quorate/core";
import { catchNoAuth, joinPath, LatestValue } from "@quorate/core/internal";
import { type CallOptions, ignoreNoNode, sortContenders, type WaitQueue } from "@quorate/core/recipe";
import { decodeProclamation } from "./term.ts";

/** A contender for leadership, as the servers know it. */
export interface Participant {
  /** The id option of its latch; Curator's participant id. The name of its znode if that may not be read. */
  readonly id: string;
  /** The czxid of its znode: the fencing token of its present or future term. */
  readonly fencingToken: bigint;
  /** 0 for participants that give none, such as Curator's. */
  readonly priority: number;
  readonly isLeader: boolean;
  /** Set if this client may not read its znode. Then only its name is known, and `fencingToken` is -1. */
  readonly unreadable?: true;
}

/** The participant that leads. */
export interface Leader {
  /** The id, as in `Participant`. */
  readonly id: string;
  /** The fencing token of its term. */
  readonly fencingToken: bigint;
  /** The data that it proclaimed last in this term; null before that. */
  readonly data: Uint8Array | null;
  /** As in `Participant`. Its data is missing too, because nothing proves which leader proclaimed it. */
  readonly unreadable?: true;
}

/** The line of a latch, with the mark of Curator's `LeaderLatch`. */
export function lineOf(path: string): WaitQueue {
  return { directory: path, marker: "latch-" };
}

/** The name of a candidate's znode before its sequence number. Without a priority it is the same as Curator's. */
export function candidateName(priority: number | undefined, { marker }: WaitQueue): string {
  return priority === undefined ? marker : `p${priority}-${marker}`;
}

const priorityPattern = /-p(-?\d+)-latch--?\d+$/;

export function priorityOf(name: string): number {
  return Number(priorityPattern.exec(name)?.[1] ?? 0);
}

/** Whether a contender in line has a higher priority than this. */
export function isOutranked(priority: number, names: readonly string[], { marker }: WaitQueue): boolean {
  return sortContenders(names, marker).some(({ name }) => priorityOf(name) > priority);
}

/** The participant behind a znode. Only its name is known if the znode may not be read. */
function identityOf(name: string, node: Znode | "unreadable"): Pick<Participant, "id" | "fencingToken" | "unreadable"> {
  if (node === "unreadable") return { id: name, fencingToken: -1n, unreadable: true };
  return { id: idOf(node.data), fencingToken: node.stat.czxid };
}

export function idOf(data: Uint8Array | null): string {
  return data === null ? "" : Buffer.from(data).toString("utf8");
}

/** The participants in the order in which they would lead. Leaves out participants that go away during the read. */
export async function readParticipants(
  client: Client,
  line: WaitQueue,
  callOptions: CallOptions,
): Promise<Participant[]> {
  const names = await readNames(client, line, callOptions);
  const found = await Promise.all(
    names.map(async (name) => {
      const node = await readContender(client, joinPath(line.directory, name), callOptions);
      return node && { ...identityOf(name, node), priority: priorityOf(name) };
    }),
  );
  return found
    .filter((participant) => participant !== undefined)
    .map((participant, index) => ({ ...participant, isLeader: index === 0 }));
}

export async function readLeader(
  client: Client,
  line: WaitQueue,
  callOptions: CallOptions,
): Promise<Leader | undefined> {
  for (;;) {
    const [first] = await readNames(client, line, callOptions);
    if (first === undefined) return undefined;
    const [leader, directory] = await Promise.all([
      readContender(client, joinPath(line.directory, first), callOptions),
      ignoreNoNode(client.get(line.directory, callOptions)),
    ]);
    if (leader === undefined) continue;
    const identity = identityOf(first, leader);
    return { ...identity, data: decodeProclamation(directory?.data ?? null, identity.fencingToken) };
  }
}

function readContender(
  client: Client,
  path: string,
  callOptions: CallOptions,
): Promise<Znode | "unreadable" | undefined> {
  return ignoreNoNode(catchNoAuth(client.get(path, callOptions)));
}

async function readNames(
  client: Client,
  { directory, marker }: WaitQueue,
  callOptions: CallOptions,
): Promise<string[]> {
  // The connected server may lag behind: without this, the list might miss a leader that was just elected.
  await client.sync(directory, callOptions);
  const names = (await ignoreNoNode(client.children(directory, callOptions))) ?? [];
  return sortContenders(names, marker).map(({ name }) => name);
}

/** Gives the leader now, undefined while there is none, and then every newer one. A slow reader misses states that newer ones have replaced. */
export async function* observeLeader(
  client: Client,
  line: WaitQueue,
  signal: AbortSignal,
): AsyncGenerator<Leader | undefined, void, undefined> {
  await using word = await client.cache(line.directory, { mode: "node", signal });
  // These are two caches, because one watch of both reports no contenders that may not be read. The list of children does.
  await using contenders = await client.cache(line.directory, { mode: "children", unreadable: true, signal });
  const leader = new LatestValue(leaderIn(contenders, word, line));
  const follow = async (cache: ChildrenCache | NodeCache): Promise<void> => {
    for await (const _ of cache.changes({ signal })) {
      // After a new session the cache reads znodes one by one, and may show a later contender first.
      await contenders.settled();
      const now = leaderIn(contenders, word, line);
      if (!isSame(now, leader.value)) leader.set(now);
    }
  };
  const following = Promise.all([follow(contenders), follow(word)]).finally(() => leader.end());
  following.catch(() => {});
  yield* leader.follow(signal);
  await following;
}

function leaderIn(contenders: ChildrenCache, word: NodeCache, { directory, marker }: WaitQueue): Leader | undefined {
  const [first] = sortContenders(contenders.children(directory), marker);
  const node = first && contenders.get(joinPath(directory, first.name));
  if (first === undefined || node === undefined) return undefined;
  const identity = identityOf(first.name, node.unreadable === true ? "unreadable" : node);
  return { ...identity, data: decodeProclamation(word.get(directory)?.data ?? null, identity.fencingToken) };
}

function isSame(a: Leader | undefined, b: Leader | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a.fencingToken === b.fencingToken && a.id === b.id && isSameData(a.data, b.data);
}

function isSameData(a: Uint8Array | null, b: Uint8Array | null): boolean {
  return a === null || b === null ? a === b : Buffer.from(a).equals(b);
}
