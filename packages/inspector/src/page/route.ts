import { batch, computed, type ReadonlySignal, type Signal, signal } from "@preact/signals";

export const views = {
  now: "Now",
  time: "Over time",
  tree: "Tree",
  config: "Configuration",
} as const;

export type View = keyof typeof views;

export interface Route {
  readonly view: View;
  /** The path of the znode that the view shows. */
  readonly path?: string;
}

/** Routes are URL fragments, such as `#tree/locks/a?q=text`, so that the page can be mounted at any path. */
export function linkTo(view: View, path = ""): string {
  return `#${view}${path.split("/").map(encodeURIComponent).join("/")}`;
}

function current(): Route {
  const [, name = "", path = ""] = /^#(\w*)([^?]*)/.exec(location.hash) ?? [];
  const view = Object.hasOwn(views, name) ? (name as View) : "now";
  try {
    // A typed URL may end with a slash.
    const names = path.split("/").filter((one) => one !== "");
    return { view, ...(path !== "" && { path: `/${names.map(decodeURIComponent).join("/")}` }) };
  } catch {
    return { view };
  }
}

export const route: Signal<Route> = signal(current());

function currentQuery(): URLSearchParams {
  return new URLSearchParams(/\?.*/.exec(location.hash)?.[0]);
}

const query = signal(currentQuery());

/** A setting of the current view that is kept in the URL. It is an empty string if the URL omits it. */
export interface Parameter {
  readonly text: ReadonlySignal<string>;
  set(text: string): void;
}

export function parameter(name: string): Parameter {
  return {
    text: computed(() => query.value.get(name) ?? ""),
    set(text) {
      const next = new URLSearchParams(query.value);
      // Typing a search makes one history entry, not one per key.
      const isEdit = next.has(name) && text !== "";
      if (text === "") next.delete(name);
      else next.set(name, text);
      query.value = next;
      const link = `${linkTo(route.value.view, route.value.path)}?${next}`.replace(/\?$/, "");
      history[isEdit ? "replaceState" : "pushState"](null, "", link);
    },
  };
}

/** A link to a row of the "Now" view. It keeps the filters. */
export function linkToRow(kind: string, path: string): string {
  const next = new URLSearchParams(query.value);
  next.set("row", kind);
  return `${linkTo("now", path)}?${next}`;
}

/** The kind and path of the row that the URL points to. */
export const linkedRow: ReadonlySignal<string> = computed(() => `${query.value.get("row")} ${route.value.path ?? "/"}`);

/** The search text of the current view. */
export const search: Parameter = parameter("q");

const filteredViews: readonly View[] = ["now", "time"];

/** A link to a view with the current search text. */
export function linkToSearch(view: View): string {
  return `${linkTo(view)}?${new URLSearchParams({ q: search.text.value })}`;
}

/** A link to a view. "Now" and "Over time" share their filter. */
export function linkToView(view: View): string {
  const q = search.text.value;
  const isShared = q !== "" && filteredViews.includes(view) && filteredViews.includes(route.value.view);
  return isShared ? linkToSearch(view) : linkTo(view);
}

/** False between a navigation and its `hashchange` event, while the page still shows the previous history entry. */
export function isRouteCurrent(): boolean {
  const { view, path } = current();
  return view === route.value.view && path === route.value.path && `${currentQuery()}` === `${query.value}`;
}

addEventListener("hashchange", () => {
  batch(() => {
    route.value = current();
    query.value = currentQuery();
  });
});
