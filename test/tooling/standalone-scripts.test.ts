import { readFileSync } from "node:fs";
import { build } from "rolldown";
import { expect, test } from "vitest";

const { scripts } = JSON.parse(readFileSync("package.json", "utf8")) as { scripts: Record<string, string> };
const entries = Object.values(scripts).flatMap((script) => /\btsx .*?(test\/\S+\.ts)/.exec(script)?.[1] ?? []);

test("the npm scripts that run outside vitest include the long chaos run", () => {
  expect(entries).toContain("test/chaos/run.ts");
});

// They share support code with the tests, where `inject()` and `expect()` throw outside vitest.
test.for(entries)("%s has no static import of vitest", async (input) => {
  const importers: (string | undefined)[] = [];
  await build({
    input,
    write: false,
    platform: "node",
    logLevel: "silent",
    plugins: [
      {
        name: "find-vitest",
        resolveId(id, importer, { kind }) {
          if (id === "vitest" && kind === "import-statement") importers.push(importer);
          const isOwn = importer === undefined || (id.startsWith(".") && !id.includes("/node_modules/"));
          return isOwn ? null : { id, external: true };
        },
      },
    ],
  });
  expect(importers).toEqual([]);
});
