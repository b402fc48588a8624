import { netTransport } from "@quorate/core";
import { fourLetterWord, type ServerQuery, type ServerReport } from "@quorate/inspector/parts";

export interface EnsembleConflict {
  readonly text: string;
  readonly advice: string;
}

const generalAdvice = "they belong to different ensembles; check --connect and their zoo.cfg";

/**
 * Queries each server, and once more if the reports conflict: a deposed leader may not have stepped down yet.
 *
 * @returns one result for each query, and the reports with only one name of each leader
 */
export async function queryEnsemble<Result extends { readonly report: ServerReport }>(
  queries: readonly ServerQuery[],
  ask: (query: ServerQuery) => Promise<Result>,
): Promise<{ readonly results: readonly Result[]; readonly distinct: readonly ServerReport[] }> {
  const askAll = () => Promise.all(queries.map(async (query) => ({ query, result: await ask(query) })));
  let responses = await askAll();
  if (findEnsembleConflict(responses.map(({ result }) => result.report)) !== undefined) responses = await askAll();
  const leaders: ServerQuery[] = [];
  const distinct: ServerReport[] = [];
  for (const { query, result } of responses) {
    if (isLeading(result.report)) {
      if (await isAliasOfAny(query, leaders)) continue;
      leaders.push(query);
    }
    distinct.push(result.report);
  }
  return { results: responses.map(({ result }) => result), distinct };
}

function isLeading({ mode }: ServerReport): boolean {
  return mode === "leader" || mode === "standalone";
}

async function isAliasOfAny(query: ServerQuery, others: readonly ServerQuery[]): Promise<boolean> {
  for (const other of others) {
    try {
      if ((await shareAddress(query, other)) || (await shareCounter(query, other))) return true;
    } catch {
      // Without a response, the two count as different servers.
      query.signal.throwIfAborted();
    }
  }
  return false;
}

async function shareAddress({ server: one }: ServerQuery, { server: other }: ServerQuery): Promise<boolean> {
  if (one.port !== other.port) return false;
  const [left, right] = await Promise.all([netTransport.resolve(one.host), netTransport.resolve(other.host)]);
  return left.some((address) => right.includes(address));
}

/** Recognizes a proxy or a second interface: a server's count of received packets includes each four-letter word. */
async function shareCounter(one: ServerQuery, other: ServerQuery): Promise<boolean> {
  const countOf = async (query: ServerQuery): Promise<number> =>
    Number(/^Received: (\d+)$/m.exec(await fourLetterWord("srvr", query))?.[1]);
  const [before, between, after] = [await countOf(one), await countOf(other), await countOf(one)];
  return before < between && between < after;
}

/** Finds a sign that the servers of a connect string do not form one ensemble, so that their data differs. */
export function findEnsembleConflict(reports: readonly ServerReport[]): EnsembleConflict | undefined {
  const leaders = reports.filter(isLeading);
  const advice = standaloneAdvice(reports);
  if (leaders.length > 1) {
    return { text: "more than one server is a leader or standalone", advice: advice ?? generalAdvice };
  }
  // The ensemble's leader may be unreachable, or missing from the connect string.
  return advice === undefined ? undefined : { text: "a standalone server is listed with an ensemble", advice };
}

/** Undefined unless one server is standalone and another is a member of an ensemble. */
function standaloneAdvice(reports: readonly ServerReport[]): string | undefined {
  const standalone = reports.find(({ mode }) => mode === "standalone");
  const member = reports.find(({ mode }) => mode === "leader" || mode === "follower" || mode === "observer");
  if (standalone === undefined || member === undefined) return undefined;
  return `${standalone.server} discards its data if it joins the ensemble of ${member.server}, so check their zoo.cfg before you restart it`;
}
