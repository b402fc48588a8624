import type {
  Change,
  ChangeWarning,
  ConfigVersion,
  ErrorBody,
  FailedPages,
  InvalidText,
  SearchResult,
  TreePage,
  ZnodeView,
} from "../view.ts";

interface Failed {
  readonly error: ErrorBody;
}

/** The inspector wrote nothing, because the state differs from the one that the page showed. */
export class ConflictError extends Error {}

class RequestError extends Error {
  readonly outcome: ErrorBody["outcome"];
  /** Undefined if the response did not come from the inspector. */
  readonly body: ErrorBody | undefined;

  constructor(message: string, outcome: ErrorBody["outcome"], body?: ErrorBody) {
    super(message);
    this.outcome = outcome;
    this.body = body;
  }
}

export function hasCode(error: unknown, code: string): boolean {
  return error instanceof RequestError && error.body?.code === code;
}

export function invalidTextOf(error: unknown): InvalidText | undefined {
  return error instanceof RequestError ? error.body?.invalidText : undefined;
}

export function isOutcomeUnknown(error: unknown): boolean {
  return error instanceof RequestError && error.outcome === "unknown";
}

/** States the outcome of a change that ended with this error. */
export function describeFailedChange(error: Error): string {
  if (error instanceof ConflictError) return `Not applied, because the state has changed: ${error.message}`;
  const outcome = error instanceof RequestError ? error.outcome : undefined;
  if (outcome === "unknown") return `Outcome unknown: ${error.message}. Check the state before you retry.`;
  return `${outcome === "partial" ? "Partly applied" : "Failed"}: ${error.message}`;
}

export const server = {
  tree: (path: string, after?: string): Promise<TreePage> =>
    fetchJson(addressOf("tree", { path, ...(after !== undefined && { after }) })),
  znode: (path: string, signal: AbortSignal): Promise<ZnodeView> => fetchJson(addressOf("znode", { path }), { signal }),
  search: (text: string): Promise<SearchResult> => fetchJson(addressOf("search", { text })),
  deadLetters: (text: string, indexes: Readonly<Record<string, string>>, signal: AbortSignal): Promise<FailedPages> =>
    fetchJson(addressOf("dead-letters", { text, ...indexes }), { signal }),
  versions: (path: string): Promise<readonly ConfigVersion[]> => fetchJson(addressOf("versions", { path })),
  change: (change: Change): Promise<Partial<ChangeWarning>> =>
    fetchJson("change", {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(change),
    }),
};

/** Why the server in front of the inspector denies access to this page, or undefined if it does not. */
export async function accessDenial(): Promise<string | undefined> {
  const response = await fetch("./").catch(() => undefined);
  if (response?.status !== 401 && response?.status !== 403) return undefined;
  return messageOf(response, await response.text().catch(() => ""));
}

/** A relative URL, because the page can be mounted at any path. */
function addressOf(name: string, query: Readonly<Record<string, string>>): string {
  return `${name}?${new URLSearchParams(query)}`;
}

async function fetchJson<Body>(address: string, options?: RequestInit): Promise<Body> {
  const response = await fetch(address, options).catch(() => undefined);
  if (response === undefined) throw new RequestError("the inspector is not responding", "unknown");
  const text = await response.text().catch(() => "");
  const body = parseJson(text) as Body | Failed | undefined;
  if (response.ok && body !== undefined) return body as Body;
  const error = (body as Failed | undefined)?.error;
  if (error?.code === "BAD_VERSION") throw new ConflictError(error.message);
  if (error?.message !== undefined) throw new RequestError(error.message, error.outcome, error);
  // A proxy may have given up on a request that the inspector has completed.
  const isRejected = response.status >= 400 && response.status < 500;
  throw new RequestError(messageOf(response, text), isRejected ? undefined : "unknown");
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Describes a response of `quorate ui`, a login or a proxy. Its body is shown if it is one short line without HTML. */
function messageOf({ ok, status }: Response, body: string): string {
  const line = body.trim().replace(/\.$/, "");
  return !ok && /^[^<\n]{1,300}$/.test(line)
    ? `${line} (status ${status})`
    : `the inspector responded with status ${status}`;
}
