import type { Change, ConfigVersion, SearchResult, TreePage, ZnodeView } from "../view.ts";

interface Failed {
  readonly error: { readonly code: string; readonly message: string };
}

export const server = {
  tree: (path: string, after?: string): Promise<TreePage> =>
    asked(addressOf("tree", { path, ...(after !== undefined && { after }) })),
  znode: (path: string): Promise<ZnodeView> => asked(addressOf("znode", { path })),
  search: (text: string): Promise<SearchResult> => asked(addressOf("search", { text })),
  versions: (path: string): Promise<readonly ConfigVersion[]> => asked(addressOf("versions", { path })),
  change: (change: Change): Promise<unknown> =>
    asked("change", { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(change) }),
};

/** A relative URL, because the page can be mounted at any path. */
function addressOf(name: string, query: Readonly<Record<string, string>>): string {
  return `${name}?${new URLSearchParams(query)}`;
}

async function asked<Answer>(address: string, options?: RequestInit): Promise<Answer> {
  const response = await fetch(address, options).catch(() => undefined);
  if (response === undefined) throw new Error("the inspector is not responding");
  const answer = (await response.json().catch(() => undefined)) as Answer | Failed | undefined;
  if (response.ok && answer !== undefined) return answer as Answer;
  throw new Error(
    (answer as Failed | undefined)?.error?.message ?? `the inspector responded with status ${response.status}`,
  );
}
