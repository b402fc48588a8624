/**
 * Finds leaks on servers in other processes.
 *
 * @module
 */
import { type Client, NoAuthError, NoNodeError, parseConnectString, serversOfService } from "@quorate/core";
import { queryServer } from "../../ensemble/ensemble-member.ts";
import type { Leak } from "../leaks.ts";

/** The connect strings that have had their warning. Suites may open a TestZooKeeper for each test. */
const warnedServers = new Set<string>();

/**
 * Asks each member with `wchc` and `dump`. These report data watches and persistent watches, but not one-shot child
 * watches. `ephemerals` is undefined if a member's `4lw.commands.whitelist` lacks `dump`.
 */
export async function queryLeaks(connectString: string): Promise<{ watches: Leak[]; ephemerals: Leak[] | undefined }> {
  const { servers, service } = parseConnectString(connectString);
  const members = service === undefined ? servers : await serversOfService(service);
  const ask = (word: string): Promise<string[]> =>
    Promise.all(members.map((server) => queryServer(server, word, 5000)));
  const [watches, dumps] = await Promise.all([ask("wchc"), ask("dump")]);
  if (watches.some(isRefusal) && !warnedServers.has(connectString)) {
    warnedServers.add(connectString);
    const message = `the leak check misses watches on ${connectString}: add wchc to 4lw.commands.whitelist`;
    process.emitWarning(message, { code: "QUORATE_LEAK_CHECK" });
  }
  // Every member reports all ephemeral znodes.
  const ephemerals = new Map(dumps.flatMap(parse).map((left) => [left.path, left]));
  return { watches: watches.flatMap(parse), ephemerals: dumps.some(isRefusal) ? undefined : [...ephemerals.values()] };
}

/** Walks a subtree for its ephemeral znodes. Skips the znodes that the client may not read. */
export async function findEphemerals(client: Client, root: string): Promise<Leak[]> {
  const visit = async (path: string): Promise<Leak[]> => {
    try {
      const stat = await client.exists(path);
      if (stat === undefined) return [];
      if (stat.ephemeralOwner !== 0n) return [{ path, sessionId: stat.ephemeralOwner }];
      const names = stat.numChildren === 0 ? [] : await client.children(path);
      return (await Promise.all(names.map((name) => visit(`${path}/${name}`)))).flat();
    } catch (error) {
      if (error instanceof NoNodeError || error instanceof NoAuthError) return [];
      throw error;
    }
  };
  // The test's clients may be connected to another member.
  await client.sync(root);
  return visit(root);
}

function isRefusal(response: string): boolean {
  return /^\w+ is not executed because/.test(response);
}

/** Parses a response that has one line per session, followed by its paths, each indented by a tab. */
function parse(response: string): Leak[] {
  const left: Leak[] = [];
  let sessionId: bigint | undefined;
  for (const line of response.split("\n")) {
    const session = /^0x([0-9a-f]+):?$/.exec(line)?.[1];
    if (session !== undefined) sessionId = BigInt(`0x${session}`);
    else if (line.startsWith("\t/") && sessionId !== undefined) left.push({ path: line.slice(1), sessionId });
  }
  return left;
}
