import { type Signal, signal } from "@preact/signals";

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

/** Routes are URL fragments, such as `#tree/locks/a`, so that the page can be mounted at any path. */
export function linkTo(view: View, path = ""): string {
  return `#${view}${path.split("/").map(encodeURIComponent).join("/")}`;
}

function current(): Route {
  const [, name = "", path = ""] = /^#(\w*)(.*)$/.exec(location.hash) ?? [];
  const view = Object.hasOwn(views, name) ? (name as View) : "now";
  try {
    return { view, ...(path !== "" && { path: path.split("/").map(decodeURIComponent).join("/") }) };
  } catch {
    return { view };
  }
}

export const route: Signal<Route> = signal(current());

addEventListener("hashchange", () => {
  route.value = current();
  scrollTo(0, 0);
});
