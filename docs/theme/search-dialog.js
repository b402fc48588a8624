// Fills TypeDoc's search dialog, in the browser. search.mjs puts the rows and MiniSearch before this script.
{
  const excerptLength = 170;

  const loadIndex = async () => {
    const bytes = Uint8Array.from(atob(globalThis.searchRows), (character) => character.charCodeAt(0));
    const json = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("deflate"));
    const { rows } = await new Response(json).json();
    // These pages explain a term, while others mostly mention it.
    const boostDocument = (id) => (/^manual\/(concepts|getting-started)/.test(rows[id].url) ? 1.5 : 1);
    const index = new globalThis.MiniSearch({
      fields: ["title", "parent", "text"],
      tokenize: (text) => text.split(/[^\p{L}\p{N}]+/u),
      searchOptions: { combineWith: "AND", prefix: true, boost: { title: 4 }, boostDocument },
    });
    index.addAll(rows.map((row, id) => ({ ...row, id })));
    return { rows, index };
  };

  /** `Mutex` or `mutex` for an export, and `fencingToken` or `lease.fencingToken` for a member, and only `mutex.run` for an inherited one. */
  const isNamedBy = ({ kind, title, parent }, name) => {
    const folded = name.toLowerCase();
    if (kind === "export") return title.toLowerCase() === folded;
    return (kind === "member" && title === name) || `${parent}.${title}`.toLowerCase() === folded;
  };

  /** An exact API name comes first, then the manual, then the rest of the API, then the pages for contributors. */
  const search = ({ rows, index }, query) => {
    const literal = index.search(query);
    // Similar words are only a fallback: "encryption" finds "encrypted", but "lock" must not find "clock".
    const found = literal.length > 0 ? literal : index.search(query, { fuzzy: 0.3 });
    const hits = found.map(({ id, terms }) => ({ ...rows[id], terms }));
    const exact = hits.filter((hit) => isNamedBy(hit, query.replace(/\(\)$/, "")));
    const among = (list, ...kinds) => list.filter(({ kind }) => kinds.includes(kind));
    // Dozens of options are named `signal`, and would push the manual out of sight.
    const first = [...among(exact, "export"), ...among(exact, "member", "inherited")].slice(0, 3);
    const others = hits.filter((hit) => !first.includes(hit));
    return [
      ...first,
      ...among(others, "manual").slice(0, 10),
      ...among(others, "export", "member").slice(0, 10),
      ...among(others, "internals").slice(0, 5),
    ];
  };

  const element = (tag, properties, ...children) => {
    const created = Object.assign(document.createElement(tag), properties);
    created.append(...children);
    return created;
  };

  const render = ({ title, parent, url, text, terms }, position) => {
    // The terms consist of letters and digits, so they need no escaping.
    const pattern = new RegExp(`(?<![\\p{L}\\p{N}])(${terms.join("|")})(?![\\p{L}\\p{N}])`, "iu");
    const marked = (string) => string.split(pattern).map((part, at) => (at % 2 ? element("mark", {}, part) : part));
    const matchAt = text.search(pattern);
    const start = matchAt < excerptLength / 2 ? 0 : text.lastIndexOf(" ", matchAt - 40) + 1;
    const end = text.indexOf(" ", start + excerptLength);
    const excerpt = `${start > 0 ? "… " : ""}${end === -1 ? text.slice(start) : `${text.slice(start, end)} …`}`;
    const content = element(
      "span",
      { className: "text" },
      element("span", { className: "parent" }, parent && `${parent} › `),
      ...marked(title),
      element("span", { className: "excerpt" }, ...marked(excerpt)),
    );
    const href = document.documentElement.dataset.base.replace(/\/?$/, "/") + url;
    // A result on the same page loads nothing, so the dialog would stay open.
    const onclick = () => document.querySelector("#tsd-search").dispatchEvent(new Event("cancel"));
    const link = element("a", { href, onclick, tabIndex: -1 }, content);
    return element("li", { id: `search-result-${position}`, role: "option", ariaSelected: "false" }, link);
  };

  const connectDialog = () => {
    const [input, results, status] = ["input", "results", "status"].map((name) =>
      document.querySelector(`#tsd-search-${name}`),
    );
    let loading;
    const update = async () => {
      const loaded = await (loading ??= loadIndex());
      const query = input.value.trim();
      const hits = search(loaded, query);
      input.setAttribute("aria-activedescendant", "");
      results.replaceChildren(...hits.map(render));
      status.textContent = query !== "" && hits.length === 0 ? `No results for "${query}"` : "";
    };
    input.addEventListener("input", () => void update());
    input.addEventListener("focus", () => void update(), { once: true });
    // This script may load after the user has started to type.
    if (document.activeElement === input) void update();
  };

  if (document.readyState === "loading") document.addEventListener("DOMContentLoaded", connectDialog);
  else connectDialog();
}
