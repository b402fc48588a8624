import type { JSX } from "preact";
import { useRef } from "preact/hooks";
import type { TreePage, ZnodeView } from "../view.ts";
import { beat } from "./clock.ts";
import { counted, formatBytes } from "./format.ts";
import { prettyPrint } from "./json-text.ts";
import { type Loaded, useLoaded } from "./loaded.ts";
import { PathLink, SearchField, Time } from "./parts.tsx";
import { linkTo, route, search } from "./route.ts";
import { useExpansion } from "./saved-view.ts";
import { hasCode, isOutcomeUnknown, server } from "./server.ts";
import { root } from "./state.ts";

/** Shows one znode: its breadcrumbs, children and data. */
export function Tree(): JSX.Element {
  const { path = root.value } = route.value;
  return (
    <>
      <h1 class="crumbs">
        <Crumbs path={path} />
      </h1>
      <div class="tools">
        <SearchField label="Search znodes by name or path" />
      </div>
      {search.text.value.trim() === "" ? (
        <Contents key={path} path={path} />
      ) : (
        <Found text={search.text.value.trim()} />
      )}
    </>
  );
}

function Contents({ path }: { readonly path: string }): JSX.Element {
  const { value, failure } = useRefreshed(path, (signal) => loadZnode(path, signal));
  if (value.value === "missing") return <p class="muted">{path} does not exist.</p>;
  return (
    <div class="halves">
      <Children path={path} />
      <Znode znode={value.value} failure={failure.value} />
    </div>
  );
}

async function loadZnode(path: string, signal: AbortSignal): Promise<ZnodeView | "missing"> {
  try {
    return await server.znode(path, signal);
  } catch (error) {
    if (hasCode(error, "NO_NODE")) return "missing";
    throw error;
  }
}

/** Breadcrumbs from the inspected subtree's root to a znode. */
function Crumbs({ path }: { readonly path: string }): JSX.Element {
  const start = root.value;
  // A typed URL can name a path outside the subtree, whose ancestors the page cannot show either.
  if (start !== "/" && !`${path}/`.startsWith(`${start}/`)) return <span>{path}</span>;
  const names = path
    .slice(start.length)
    .split("/")
    .filter((name) => name !== "");
  return (
    <>
      <a href={linkTo("tree", start)} aria-current={path === start ? "page" : undefined}>
        {start}
      </a>
      {names.map((name, index) => {
        const above = `${start === "/" ? "" : start}/${names.slice(0, index + 1).join("/")}`;
        return (
          <span key={above}>
            {(index > 0 || start !== "/") && "/"}
            <wbr />
            <a href={linkTo("tree", above)} aria-current={above === path ? "page" : undefined}>
              {name}
            </a>
          </span>
        );
      })}
    </>
  );
}

/** Like `useLoaded()`, but also reloads at each beat. A beat does not abort a slow request, which would never finish. */
function useRefreshed<Value>(key: string, load: (signal: AbortSignal) => Promise<Value>): Loaded<Value> {
  const isLoading = useRef(false);
  const loadedAt = useRef(beat.value);
  if (!isLoading.current) loadedAt.current = beat.value;
  const tracked = async (signal: AbortSignal): Promise<Value> => {
    isLoading.current = true;
    try {
      return await load(signal);
    } finally {
      if (!signal.aborted) isLoading.current = false;
    }
  };
  // A lost response must not empty a long list, which would also reset the scroll position.
  return useLoaded(`${key} ${loadedAt.current}`, tracked, isOutcomeUnknown);
}

/** Always starts at the first page, because each created or deleted child moves the boundaries of the later pages. */
async function loadPages(path: string, count: number, signal: AbortSignal): Promise<readonly TreePage[]> {
  const pages: TreePage[] = [];
  let after: string | undefined;
  do {
    const page = await server.tree(path, after);
    pages.push(page);
    after = page.next;
  } while (after !== undefined && pages.length < count && !signal.aborted);
  return pages;
}

function Children({ path }: { readonly path: string }): JSX.Element {
  const count = useExpansion<number>("children", 1);
  const { value, failure } = useRefreshed(`${path} ${count.value}`, (signal) => loadPages(path, count.value, signal));
  const pages = value.value ?? [];
  const children = pages.flatMap((page) => page.children);
  return (
    <section aria-labelledby="children-title" aria-busy={pages.length === 0 && failure.value === undefined}>
      <h2 id="children-title">Children</h2>
      {failure.value !== undefined && <p class="trouble pinned">{failure.value}</p>}
      {pages.length > 0 && children.length === 0 && <p class="muted">No children.</p>}
      <ul class="rows children">
        {children.map(({ name, children: below, bytes }) => (
          <li key={name}>
            <a class="path" href={linkTo("tree", `${path === "/" ? "" : path}/${name}`)}>
              {name}
            </a>
            <span class="muted">
              {below > 0 ? counted(below, "child", "children") : bytes > 0 ? formatBytes(bytes) : ""}
            </span>
          </li>
        ))}
      </ul>
      {pages.at(-1)?.next !== undefined && (
        <button type="button" class="more" onClick={() => (count.value = pages.length + 1)}>
          Show more
        </button>
      )}
    </section>
  );
}

interface ZnodeProps {
  readonly znode: ZnodeView | undefined;
  readonly failure: string | undefined;
}

function Znode({ znode, failure }: ZnodeProps): JSX.Element {
  return (
    <section class="znode" aria-labelledby="znode-title" aria-busy={znode === undefined && failure === undefined}>
      <h2 id="znode-title">Data</h2>
      {failure !== undefined && <p class="trouble">{failure}</p>}
      {znode !== undefined && (
        <>
          <Data znode={znode} />
          <Facts znode={znode} />
        </>
      )}
    </section>
  );
}

const typeNames: Readonly<Record<ZnodeView["type"], string>> = {
  none: "no data",
  json: "JSON",
  number: "number",
  text: "text",
  bytes: "binary",
  unreadable: "no read permission",
};

function Data({ znode }: { readonly znode: ZnodeView }): JSX.Element {
  const { type, gzip, text, truncated, bytes } = znode;
  return (
    <>
      <p class="muted">
        {typeNames[type]}
        {gzip === true && ", decompressed from gzip"}
        {bytes > 0 && `, ${formatBytes(bytes)}`}
        {truncated === true && ", truncated"}
      </p>
      {text !== "" && (
        // Focusable, so that it can be scrolled with the keyboard.
        <pre tabIndex={0}>{prettyPrint(text)}</pre>
      )}
    </>
  );
}

function Facts({ znode }: { readonly znode: ZnodeView }): JSX.Element {
  const { version, createdMs, changedMs, lifetime, session, children, acl } = znode;
  return (
    <dl>
      <dt>version</dt>
      <dd>{version}</dd>
      <dt>created</dt>
      <dd>
        <Time at={createdMs} />
      </dd>
      <dt>modified</dt>
      <dd>
        <Time at={changedMs} />
      </dd>
      <dt>type</dt>
      <dd>{lifetime === "ephemeral" ? `ephemeral, owned by session ${session}` : "persistent"}</dd>
      <dt>children</dt>
      <dd>{children}</dd>
      <dt>ACL</dt>
      <dd>
        {acl.map(({ scheme, id, permissions }) => (
          <div key={`${scheme}:${id}`}>
            {scheme}:{id} {permissions}
          </div>
        ))}
      </dd>
    </dl>
  );
}

function Found({ text }: { readonly text: string }): JSX.Element {
  const { value, failure } = useRefreshed(text, async () => ({ text, ...(await server.search(text)) }));
  const result = value.value;
  return (
    <section
      aria-labelledby="found-title"
      aria-live="polite"
      aria-busy={result?.text !== text && failure.value === undefined}
    >
      <h2 id="found-title">Results</h2>
      {failure.value !== undefined && <p class="trouble pinned">{failure.value}</p>}
      {result?.paths.length === 0 && <p class="muted">No znode matches “{result.text}”.</p>}
      <ul class="rows children">
        {result?.paths.map((path) => (
          <li key={path}>
            <PathLink path={path} />
          </li>
        ))}
      </ul>
      {result?.more === true && <p class="muted">There are more results. Refine the search to see them.</p>}
    </section>
  );
}
