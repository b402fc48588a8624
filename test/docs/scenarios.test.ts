import { readFile } from "node:fs/promises";
import { expect, it } from "vitest";

const page = new URL("../SCENARIOS.md", import.meta.url);

it("every scenario in test/SCENARIOS.md names existing tests", async () => {
  const scenarios = (await readFile(page, "utf8")).split(/^- /m).slice(1);
  expect(scenarios.length).toBeGreaterThan(50);
  const missing: string[] = [];
  for (const scenario of scenarios) {
    const named = [...scenario.matchAll(/\]\(([^)]+\.test\.ts)\) "([^"]+)"/g)];
    if (named.length === 0) missing.push(`${scenario.split("\n")[0]}: no test`);
    for (const [, file = "", title = ""] of named) {
      const source = await readFile(new URL(file, page), "utf8").catch(() => "");
      if (!source.includes(title)) missing.push(`${file}: ${title}`);
    }
  }
  expect(missing).toEqual([]);
});
