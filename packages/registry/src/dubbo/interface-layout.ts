import type { CachedNode } from "@quorate/core";
import { utf8 } from "@quorate/core/internal";
import type { CallOptions } from "@quorate/core/recipe";
import { DerivedCache, withData } from "../derived-cache.ts";
import type { InvalidEntry } from "../entry-decoder.ts";
import type { InvalidEntryError } from "../errors.ts";
import type { Layout } from "../layout.ts";
import type { SharedCaches, SharedSource, SourceCache } from "../shared-caches.ts";
import { activeRules, overridesFor, type Rule } from "./overrides.ts";
import { type DubboPayload, isSelected, type ProviderSelector, providerId, providerOf } from "./provider.ts";
import { type DubboUrl, decodeUrl, invalidEntry, type Parameters } from "./url.ts";

export interface InterfaceLayoutOptions {
  /** The interface. */
  readonly name: string;
  /** The interface's znode. */
  readonly path: string;
  readonly selector: ProviderSelector;
  /** The consumer's application, which rules may name. */
  readonly application: string | undefined;
  readonly caches: SharedCaches;
  readonly onInvalidRule: (entry: InvalidEntry) => void;
}

/** Joins `providers` and `configurators`: each node is a provider's znode, with its overridden parameters as JSON data. */
export function interfaceLayout(options: InterfaceLayoutOptions): Layout<DubboPayload> {
  const { name, path, selector } = options;
  return {
    name,
    path,
    isKeyedById: true,
    open: (inner) => open(options, inner),
    decode(node) {
      const url = decodeUrl(node.path);
      // Dubbo's marker for an empty list.
      if (url.protocol === "empty") return undefined;
      if (url.port === undefined) throw invalidEntry(node.path, "its URL has no port");
      const overrides = node.data === null ? {} : (JSON.parse(utf8(node.data)) as Parameters);
      const instance = providerOf(name, node.path, { ...url, parameters: { ...url.parameters, ...overrides } });
      return isSelected(instance.payload, selector) ? instance : undefined;
    },
  };
}

async function open(options: InterfaceLayoutOptions, call: CallOptions): Promise<SharedSource> {
  const { path, caches } = options;
  const openChild = (child: string) => caches.open(`${path}/${child}`, false, call, { op: "discover", path });
  const opening = [openChild("providers"), openChild("configurators")] as const;
  const [providers, configurators] = await Promise.all(opening).catch(async (error: unknown) => {
    await Promise.allSettled(opening.map(async (each) => (await each).release()));
    throw error;
  });
  const cache = new DerivedCache(joined(providers.cache, configurators.cache, options));
  cache.add(providers);
  cache.add(configurators);
  cache.refresh();
  return { cache, release: () => cache.close() };
}

interface JoinedNode {
  readonly id: string;
  readonly node: CachedNode;
}

/** Decodes each provider once for each set of rules. */
function joined(
  providers: SourceCache,
  configurators: SourceCache,
  { application, onInvalidRule }: InterfaceLayoutOptions,
) {
  const ruleUrls = new WeakMap<CachedNode, readonly DubboUrl[]>();
  const ruleOf = ([path, node]: [string, CachedNode]): readonly DubboUrl[] => {
    try {
      if (!ruleUrls.has(node)) ruleUrls.set(node, [decodeUrl(path)]);
    } catch (error) {
      ruleUrls.set(node, []);
      onInvalidRule({ path, error: error as InvalidEntryError });
    }
    return ruleUrls.get(node) ?? [];
  };
  let revision: number | undefined;
  let rules: readonly Rule[] = [];
  let known = new WeakMap<CachedNode, JoinedNode>();
  return (): Iterable<CachedNode> => {
    if (revision !== configurators.revision) {
      const oldestFirst = [...configurators.entries()].sort(([, a], [, b]) => Number(a.stat.czxid - b.stat.czxid));
      rules = activeRules(oldestFirst.flatMap(ruleOf));
      revision = configurators.revision;
      known = new WeakMap();
    }
    // A provider has two znodes while it changes its URL, and after a restart until its old session expires.
    const newest = new Map<string, CachedNode>();
    for (const [, source] of providers.entries()) {
      const entry = known.get(source) ?? join(source, rules, application);
      known.set(source, entry);
      const other = newest.get(entry.id);
      if (other === undefined || other.stat.czxid < source.stat.czxid) newest.set(entry.id, entry.node);
    }
    return newest.values();
  };
}

function join(node: CachedNode, rules: readonly Rule[], application: string | undefined): JoinedNode {
  try {
    const url = decodeUrl(node.path);
    return { id: providerId(url), node: withData(node, JSON.stringify(overridesFor(url, rules, application))) };
  } catch {
    // decode() reports the entry.
    return { id: node.path, node };
  }
}
