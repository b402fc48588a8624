import type { Client } from "@quorate/core";
import { catchNoAuth, historyPathOf } from "@quorate/core/internal";
import type { CallOptions } from "@quorate/core/recipe";
import type { Item } from "@quorate/inspector/parts";
import { CommandError, ExitStatus } from "./exit-status.ts";
import { safeLine } from "./safe-text.ts";

type Kind = "queue" | "schedule" | "leader" | "lock" | "counter" | "config";

/** The children that a queue can have. */
export const queuePart: RegExp = /^(?:items|claims|failed|details|keys|waiting|capacity|(?:put|take)-[\da-f-]{36})$/;

/** Enough to recognize a recipe, and few enough to read before every write. */
const maxNodes = 200;

const minTimeoutMs = 5_000;

/** The kinds that the command lists below a path. */
const listed: readonly Kind[] = ["queue", "schedule", "leader"];

/**
 * Rejects a path that belongs to another kind of recipe, or that is the parent of queues, schedules or elections. A
 * path passes if it is missing or unreadable, or is already in use as this kind.
 *
 * `lock` also accepts a configuration or a counter. The check reads at most 200 znodes, and misses groups and idle
 * recipes.
 *
 * @throws CommandError with `status`
 */
export async function checkRecipePath(
  client: Client,
  path: string,
  kind: Kind,
  options: CallOptions,
  status: number = ExitStatus.conflict,
): Promise<void> {
  const { ignoreNoNode, withDeadline } = await import("@quorate/core/recipe");
  // A short --timeout is meant for the recipe's wait, whose error also says more.
  const timeoutMs = options.timeoutMs === undefined ? undefined : Math.max(options.timeoutMs, minTimeoutMs);
  const reading = withDeadline({ ...options, timeoutMs }, { op: "check", path, client }, (inner) =>
    recipesAt(client, path, kind, inner),
  );
  const found = await ignoreNoNode(catchNoAuth(reading));
  if (typeof found !== "object") return;
  const here = found.filter((one) => one.path === path);
  if (here.some((one) => one.kind === kind)) return;
  // Programs often lock the znode of the value that they change.
  const other = here.find((one) => kind !== "lock" || (one.kind !== "config" && one.kind !== "counter"));
  if (other !== undefined) {
    throw new CommandError(`${safeLine(path)} is ${describe(other.kind)}, not ${describe(kind)}`, status);
  }
  const below = listed.includes(kind) ? found.find((one) => one.kind === kind) : undefined;
  if (below === undefined) return;
  const reason = `it contains the ${nounOf(kind)} ${safeLine(below.path)}`;
  throw new CommandError(`${safeLine(path)} is not ${describe(kind)}: ${reason}`, status);
}

async function recipesAt(
  client: Client,
  path: string,
  kind: Kind,
  options: CallOptions,
): Promise<readonly Pick<Item, "kind" | "path">[]> {
  // The caller is about to replace the data, and its checks must not rest on the state of a lagging server.
  if (kind === "config" || kind === "counter") await client.sync(path, { ...options, quorum: true });
  const stat = await client.exists(path, options);
  if (stat === undefined || (stat.numChildren === 0 && stat.dataLength === 0)) return [];
  if (stat.dataLength > 0 && path !== "/") {
    const history = historyPathOf(path);
    if ((await client.exists(history, options)) !== undefined) return [{ kind: "config", path }];
  }
  // A scan would list all items of a long queue.
  if (kind === "queue" && stat.numChildren > 0) {
    if ((await client.children(path, options)).every((name) => queuePart.test(name))) return [{ kind, path }];
  }
  const { scanItems } = await import("@quorate/inspector/parts");
  const { items, tree } = await scanItems(client, path, { maxNodes, signal: options.signal });
  return items.filter((item) => {
    // The inspector guesses these from a path's name, or from any ephemeral znode.
    if (item.kind === "config" || item.kind === "group") return false;
    return (item.kind !== "leader" && item.kind !== "service") || tree.children(item.path).length > 0;
  });
}

function nounOf(kind: Item["kind"]): string {
  const nouns: Partial<Record<Item["kind"], string>> = {
    leader: "election",
    config: "configuration",
    shards: "group of shards",
    "worker-ids": "pool of worker ids",
  };
  return nouns[kind] ?? kind;
}

function describe(kind: Item["kind"]): string {
  return `${kind === "leader" ? "an" : "a"} ${nounOf(kind)}`;
}
