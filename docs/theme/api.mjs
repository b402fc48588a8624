// @ts-check
/** A TypeDoc plugin that selects the API reference: one module for each public import path, without deprecated aliases. */
import { readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { Application, Comment, Converter, ReflectionKind, TypeScript } from "typedoc";

const packages = resolve(import.meta.dirname, "../../packages");
/** Only Quorate's own packages import these. */
const hidden = ["@quorate/core/driver", "@quorate/core/internal", "@quorate/inspector/parts"];

/** A name that several modules export is documented in the first, so the modules for applications come first. */
function entryPoints() {
  const all = readdirSync(packages).flatMap((directory) => {
    /** @type {{ name: string, description: string, exports: Record<string, { "@quorate/source"?: string }> }} */
    const manifest = JSON.parse(readFileSync(join(packages, directory, "package.json"), "utf8"));
    return Object.entries(manifest.exports).flatMap(([subpath, { "@quorate/source": source }]) => {
      const name = manifest.name + subpath.slice(1);
      if (source === undefined || hidden.includes(name)) return [];
      const description = subpath === "." ? manifest.description : undefined;
      // "./recipe" is last: removing its deprecated aliases would also remove those names from later modules.
      const rank = name === "@quorate/core" ? 0 : ({ ".": 1, "./recipe": 3 }[subpath] ?? 2);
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
      // TypeDoc ignores the tags of an export specifier, so it would show such an alias as current.
      for (const { name, declarations = [] } of context.programs[0]?.getTypeChecker().getExportsOfModule(symbol) ??
        []) {
        const child = module.getChildByName([name]);
        if (child !== undefined && declarations.some(isDeprecatedAlias)) context.project.removeReflection(child);
      }
    }
  });
}

/** @param {TypeScript.Declaration} node */
function isDeprecatedAlias(node) {
  if (node.getSourceFile().fileName.endsWith("deprecated.ts")) return true;
  return TypeScript.isExportSpecifier(node) && TypeScript.getJSDocDeprecatedTag(node) !== undefined;
}
