// @ts-check
/** A TypeDoc plugin that selects the API reference: one module for each public import path. */
import { readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { Application, Comment, Converter, ReflectionKind } from "typedoc";

const packages = resolve(import.meta.dirname, "../../packages");
/** Only Quorate's own packages import these. */
const hidden = [
  "@quorate/core/driver",
  "@quorate/core/internal",
  "@quorate/document",
  "@quorate/inspector/parts",
  "@quorate/lock/internal",
];

/** A name that several modules export is documented in the first, so the modules for applications come first. */
function entryPoints() {
  const all = readdirSync(packages).flatMap((directory) => {
    /** @type {{ name: string, description: string, exports: Record<string, { "@quorate/source"?: string }> }} */
    const manifest = JSON.parse(readFileSync(join(packages, directory, "package.json"), "utf8"));
    return Object.entries(manifest.exports).flatMap(([subpath, { "@quorate/source": source }]) => {
      const name = manifest.name + subpath.slice(1);
      if (source === undefined || hidden.includes(name)) return [];
      const description = subpath === "." ? manifest.description : undefined;
      const rank = name === "@quorate/core" ? 0 : subpath === "." ? 1 : 2;
      return { name, description, rank, file: join(packages, directory, source).replaceAll("\\", "/") };
    });
  });
  return all.sort((a, b) => a.rank - b.rank);
}

/** @param {Application} app */
export function load(app) {
  const entries = entryPoints();
  app.on(Application.EVENT_BOOTSTRAP_END, () => {
    app.options.setValue(
      "entryPoints",
      entries.map(({ file }) => file),
    );
  });
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, (context) => {
    for (const module of context.project.getChildrenByKind(ReflectionKind.Module)) {
      const symbol = context.getSymbolFromReflection(module);
      const entry = entries.find(({ file }) => file === symbol?.valueDeclaration?.getSourceFile().fileName);
      if (symbol === undefined || entry === undefined) throw new Error(`module ${module.name} has no entry point`);
      module.name = entry.name;
      if (entry.description !== undefined) module.comment ??= new Comment([{ kind: "text", text: entry.description }]);
    }
  });
}
