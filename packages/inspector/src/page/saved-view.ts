import { type Signal, useSignal } from "@preact/signals";
import { type Context, createContext } from "preact";
import { useContext, useLayoutEffect } from "preact/hooks";
import { isRouteCurrent } from "./route.ts";

/** How the user left a view. It is kept in the entry of the browser's history, for Back. */
interface SavedView {
  readonly scrollY: number;
  /** The link that the user followed or had focused, and its distance from the top of the window. */
  readonly link: { readonly href: string; readonly top: number } | undefined;
  readonly expansions: Readonly<Record<string, unknown>>;
}

const savedView = (): SavedView | null => (history.state as { view?: SavedView } | null)?.view ?? null;

const expansions = new Map<string, Signal<unknown>>();

/** Identifies the row that a list is part of. */
export const RowKey: Context<string> = createContext("");

/** How far the user has expanded a list. Back restores it. `name` must be unique in the row, or else in the view. */
export function useExpansion<Value extends number | boolean>(name: string, initial: Value): Signal<Value> {
  const key = `${useContext(RowKey)} ${name}`;
  const expansion = useSignal((savedView()?.expansions[key] as Value | undefined) ?? initial);
  useLayoutEffect(() => {
    expansions.set(key, expansion);
    return () => void expansions.delete(key);
  }, [key]);
  return expansion;
}

/** What the current history entry held when the user arrived. */
let arrival: SavedView | null = null;
let pendingFrame: number | undefined;

/** Whether the user has come back to a link, which then gets the focus. */
export const isBackAtLink = (): boolean => arrival?.link !== undefined;

/** Saves the scroll position, the focused link and the expanded lists of each view, and restores them after Back. */
export function keepViews(): void {
  // The browser would restore the position before the view has its content.
  history.scrollRestoration = "manual";
  // A click, also by the Enter key, precedes the navigation, after which the entry can no longer be changed.
  addEventListener("click", ({ target }) => save(target as Element));
  addEventListener("scrollend", () => save(document.activeElement));
  addEventListener("hashchange", arrive);
  arrive();
}

const topOf = (element: Element): number => element.getBoundingClientRect().top;

function save(focused: Element | null): void {
  if (pendingFrame !== undefined || !isRouteCurrent()) return;
  const link = focused?.closest("a") ?? undefined;
  const view: SavedView = {
    scrollY,
    link: link && { href: link.href, top: topOf(link) },
    expansions: Object.fromEntries([...expansions].map(([key, { value }]) => [key, value])),
  };
  history.replaceState({ view }, "");
}

function arrive(): void {
  if (pendingFrame !== undefined) cancelAnimationFrame(pendingFrame);
  pendingFrame = undefined;
  arrival = savedView();
  if (arrival === null) scrollTo(0, 0);
  else restoreWhenLoaded(arrival);
}

/** A view marks the parts that it is still loading with `aria-busy`. */
function restoreWhenLoaded(view: SavedView): void {
  pendingFrame = requestAnimationFrame(() => {
    pendingFrame = undefined;
    if (document.querySelector("[aria-busy=true]") === null) restore(view);
    else restoreWhenLoaded(view);
  });
}

function restore({ scrollY, link }: SavedView): void {
  scrollTo(0, scrollY);
  if (link === undefined) return;
  const shiftOf = (element: Element): number => topOf(element) - link.top;
  // Several links can have the same target.
  const [closest] = [...document.links]
    .filter(({ href }) => href === link.href)
    .sort((a, b) => Math.abs(shiftOf(a)) - Math.abs(shiftOf(b)));
  if (closest === undefined) return;
  closest.focus({ preventScroll: true });
  // Rows above the link may have been added or removed since.
  if (link.top >= 0 && link.top < innerHeight) scrollBy(0, shiftOf(closest));
}
