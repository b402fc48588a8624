import type { Client } from "@quorate/core";
import { ignoreNoNode } from "@quorate/core/recipe";
import type { Item } from "@quorate/inspector/parts";
import { noneFound, reportIncomplete } from "../../cli/incomplete.ts";
import type { Run } from "../../cli/run.ts";
import { safeLine } from "../../cli/safe-text.ts";
import { isoTime, timeOfDay, wallClockMs } from "../../cli/time.ts";

export type Connected = Pick<Run, "out" | "signal"> & { readonly client: Client };

export type ItemOf<Kind extends Item["kind"]> = Extract<Item, { readonly kind: Kind }>;

/** How to list the recipes of one kind below a path. */
export interface Listing<Kind extends Item["kind"]> {
  readonly kind: Kind;
  /** For messages, such as `elections`. */
  readonly plural: string;
  /** The column headings. The first column is the path. */
  readonly head: readonly string[];
  /** Whether the recipe creates children with this name. */
  isPart(name: string): boolean;
  /** The escaped cells after the path. */
  cells(item: ItemOf<Kind>): readonly string[];
  json(item: ItemOf<Kind>): object;
}

/** The recipes of one kind below a path. */
export interface Found<Kind extends Item["kind"]> {
  readonly items: readonly ItemOf<Kind>[];
  /** The exit status if a part of the subtree was not read. */
  readonly incomplete: number | undefined;
}

/**
 * Finds the recipes below a path. Returns undefined if the path is such a recipe itself, or may be an idle one: the
 * servers delete the znodes of an idle recipe from the bottom up.
 */
export async function findBelow<Kind extends Item["kind"]>(
  { client, out, signal }: Connected,
  path: string,
  listing: Listing<Kind>,
): Promise<Found<Kind> | undefined> {
  await client.sync(path, { signal });
  const names = await ignoreNoNode(client.children(path, { signal }));
  if (names === undefined || names.every((name) => listing.isPart(name))) return undefined;
  const { scanItems } = await import("@quorate/inspector/parts");
  const scan = await ignoreNoNode(out.progress(`reading ${path}`, scanItems(client, path, { signal })));
  if (scan === undefined) return undefined;
  const items = itemsOf(listing, scan.items);
  if (items.some((item) => item.path === path) && names.some((name) => listing.isPart(name))) return undefined;
  return { items, incomplete: reportIncomplete(out, scan) };
}

/** Prints one row for each recipe, or that there are none. */
export async function printTable<Kind extends Item["kind"]>(
  { out }: Connected,
  path: string,
  listing: Listing<Kind>,
  { items, incomplete }: Found<Kind>,
): Promise<void> {
  if (items.length === 0) return out.line(noneFound(`no ${listing.plural} at or below ${safeLine(path)}`, incomplete));
  const rows = items.map((item) => [safeLine(item.path), ...listing.cells(item)]);
  await out.table(listing.head, rows);
}

/**
 * Prints a line for each recipe below the path, and another whenever it changes or disappears, until Ctrl-C.
 *
 * `leader --watch` and `shards --watch` watch a subtree only if it has such a recipe when they start.
 */
export async function watchBelow<Kind extends Item["kind"]>(
  { client, out, signal }: Connected,
  path: string,
  listing: Listing<Kind>,
): Promise<void> {
  const { watchItems } = await import("@quorate/inspector/parts");
  const print = (at: string, json: object, text: string): void => {
    const time = wallClockMs();
    out.event({ time: isoTime(time), ...json }, `${out.colors.dim(timeOfDay(time))}  ${safeLine(at)}  ${text}`);
  };
  const describe = (item: ItemOf<Kind>): string =>
    listing
      .cells(item)
      .flatMap((cell, index) => (cell === "" ? [] : `${listing.head[index + 1]?.toLowerCase()}: ${cell}`))
      .join(", ");
  out.note(`watching the ${listing.plural} below ${safeLine(path)}; press Ctrl-C to stop`);
  let before = new Map<string, string>();
  for await (const snapshot of watchItems(client, path, signal)) {
    const items = itemsOf(listing, snapshot).sort((a, b) => (a.path < b.path ? -1 : 1));
    const now = new Map(items.map((item) => [item.path, JSON.stringify(listing.json(item))]));
    for (const gone of before.keys()) if (!now.has(gone)) print(gone, { path: gone, gone: true }, "no participants");
    for (const item of items) {
      if (now.get(item.path) !== before.get(item.path)) print(item.path, listing.json(item), describe(item));
    }
    before = now;
  }
}

function itemsOf<Kind extends Item["kind"]>({ kind }: Listing<Kind>, items: readonly Item[]): ItemOf<Kind>[] {
  return items.filter((item): item is ItemOf<Kind> => item.kind === kind);
}
