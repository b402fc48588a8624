// @ts-check
/**
 * A TypeDoc plugin that adds the manual to the site. The pages are written for GitHub: they have no front matter, and
 * link to source files where the site links to the API reference.
 */
import { cpSync } from "node:fs";
import { createRequire } from "node:module";
import { join, posix } from "node:path";
import {
  Application,
  DefaultTheme,
  DocumentReflection,
  JSX,
  KindRouter,
  PageEvent,
  ReflectionKind,
  RendererEvent,
} from "typedoc";
import { extendMarkdown } from "./markdown.mjs";
import { findPages, read, recipePageOf, root, sections } from "./pages.mjs";
import { writeSearch } from "./search.mjs";

/** @import { NavigationElement, ProjectReflection, Reflection } from "typedoc" */

const repository = "https://github.com/quorate/quorate/blob/main/";
const pages = findPages();
/** The files to copy into the site, by URL. */
const assets = new Map([
  ["assets/mermaid.js", createRequire(import.meta.url).resolve("@mermaid-js/tiny/dist/mermaid.tiny.js")],
  ["assets/diagrams.js", join(import.meta.dirname, "diagrams.js")],
]);

/** @param {string} path */
const titleOf = (path) => /^# (.*)/m.exec(read(path))?.[1]?.replaceAll("`", "") ?? path;
/** @param {string} path */
const urlOf = (path) =>
  path
    .replace(/^docs\//, "manual/")
    .replace(/README\.md$/, "index.md")
    .replace(/\.md$/, ".html");
/** The Markdown file from which a page of the site is made, if any. @param {string} url */
const sourceOf = (url) => pages.find((path) => urlOf(path) === url);

class ManualRouter extends KindRouter {
  /** @override @param {Reflection} reflection */
  getIdealBaseName(reflection) {
    if (!reflection.isDocument()) return super.getIdealBaseName(reflection);
    return urlOf(String(reflection.frontmatter["path"])).replace(/\.html$/, "");
  }
}

class ManualTheme extends DefaultTheme {
  /** @override @param {ProjectReflection} project @returns {NavigationElement[]} */
  buildNavigation(project) {
    /** @param {string} path */
    const entry = (path) => ({ text: titleOf(path), path: urlOf(path) });
    const modules = super.buildNavigation(project).filter(({ kind }) => kind === ReflectionKind.Module);
    return [
      ...["docs/README.md", "docs/getting-started.md"].map(entry),
      ...sections().map(({ title, paths }) => ({ text: title, children: paths.map(entry) })),
      { text: "API reference", path: "modules.html", children: modules },
    ];
  }
}

/** @param {Application} app */
export function load(app) {
  const { renderer } = app;
  renderer.defineRouter("manual", ManualRouter);
  renderer.defineTheme("manual", ManualTheme);
  app.converter.on("end", ({ project }) => addPages(project));

  /** @type {PageEvent} */
  let page;
  renderer.on(PageEvent.BEGIN, (event) => {
    page = event;
  });
  app.on(Application.EVENT_BOOTSTRAP_END, () => {
    app.options.setValue("router", "manual");
    app.options.setValue("theme", "manual");
    app.options.setValue("markdownItLoader", (parser) =>
      extendMarkdown(parser, (target, name) => rewriteLink(app, page, target, name)),
    );
  });

  renderer.hooks.on("body.end", (context) => {
    const source = sourceOf(page.url);
    const urls = source !== undefined && read(source).includes("```mermaid") ? ["mermaid", "diagrams"] : [];
    const scripts = urls.map((name) =>
      JSX.createElement("script", { defer: true, src: context.relativeURL(`assets/${name}.js`) }),
    );
    return JSX.createElement(JSX.Fragment, null, ...scripts);
  });
  renderer.hooks.on("comment.beforeTags", (context, _comment, reflection) => {
    const isClassPage =
      reflection === page.model &&
      reflection.isDeclaration() &&
      reflection.kindOf([ReflectionKind.Class, ReflectionKind.Interface]);
    const path = isClassPage ? recipePageOf(reflection.name) : undefined;
    if (path === undefined) return JSX.createElement(JSX.Fragment, null);
    const link = JSX.createElement("a", { href: context.relativeURL(urlOf(path)) }, titleOf(path));
    return JSX.createElement("p", null, "In the manual: ", link);
  });
  renderer.on(RendererEvent.END, ({ outputDirectory, project }) => {
    if (renderer.router !== undefined) writeSearch(project, renderer.router, outputDirectory);
    for (const [url, file] of assets) cpSync(file, join(outputDirectory, url));
  });
}

/** @param {ProjectReflection} project */
function addPages(project) {
  const [readme = "", ...others] = pages;
  project.readme = [{ kind: "text", text: read(readme) }];
  for (const path of others) {
    const document = new DocumentReflection(titleOf(path), project, [{ kind: "text", text: read(path) }], { path });
    project.registerReflection(document, undefined, undefined);
    project.addChild(document);
  }
}

/**
 * Points a link of the manual to a page, an image, the API reference or, for any other file, GitHub.
 *
 * @param {Application} app
 * @param {PageEvent} page
 * @param {string} target
 * @param {string | undefined} name the link's text, if it is code
 */
function rewriteLink(app, page, target, name) {
  const source = sourceOf(page.url);
  if (source === undefined || /^(#|[a-z]+:)/.test(target)) return target;
  const [file = "", anchor = ""] = target.split(/(?=#)/);
  const path = posix.join(source, "..", file);
  /** @param {string} url */
  const relative = (url) => posix.relative(posix.dirname(page.url), url);
  if (/\.(png|svg)$/.test(path)) assets.set(urlOf(path), join(root, path));
  if (pages.includes(path) || assets.has(urlOf(path))) return relative(urlOf(path)) + anchor;
  const isApiLink = name !== undefined && !name.endsWith(".ts") && /^packages\/\w+\/src\/.*\.ts$/.test(path);
  const reflection = isApiLink
    ? findExport(page.project, name, path)
    : page.project.getChildByName([path.replace(/^packages\//, "@quorate/")]);
  if (reflection !== undefined) return relative(app.renderer.router?.getFullUrl(reflection) ?? "");
  if (isApiLink) app.logger.error(`${source}: ${path} declares no documented export or member named ${name}`);
  return repository + path + anchor;
}

/**
 * @param {ProjectReflection} project
 * @param {string} text such as `Mutex`, `connect()`, `run(callback)` or `lease.signal`
 * @param {string} path the file that declares it
 */
function findExport(project, text, path) {
  const [name, owner] = text
    .replace(/^(new |@)|[(<].*/g, "")
    .split(".")
    .toReversed();
  const exported = (project.children ?? [])
    .flatMap(({ children = [] }) => children)
    .filter((one) => !one.isReference());
  const found = [...exported, ...exported.flatMap(({ children = [] }) => children)].filter(
    (one) => one.name === name && one.sources?.[0]?.fileName === path,
  );
  return (
    found.find(({ parent }) => parent?.name.toLowerCase() === owner?.toLowerCase()) ??
    found.find((one) => one.inheritedFrom === undefined) ??
    found[0]
  );
}
