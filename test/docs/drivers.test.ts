import { existsSync, readFileSync } from "node:fs";
import { wireDriver } from "@quorate/core";
import { expect, test } from "vitest";
import { allCapabilities } from "../../packages/core/src/driver/capabilities.ts";
import { capabilities } from "../../packages/native/src/capabilities.ts";
import { needs } from "../support/by-driver/needs.ts";

const root = new URL("../../", import.meta.url);

test("docs/reference/support.md lists the capabilities that the drivers declare", () => {
  const page = readFileSync(new URL("docs/reference/support.md", root), "utf8");
  const table = page.slice(page.indexOf("<!-- capabilities -->"), page.indexOf("<!-- /capabilities -->"));
  const shown = [...table.matchAll(/^\| `([a-z0-9-]+)` +\| (yes|no) +\| (yes|no) +\|$/gm)].map(([, ...row]) => row);
  const word = (can: boolean): string => (can ? "yes" : "no");
  const declared = [...allCapabilities]
    .sort()
    .map((name) => [name, word(wireDriver().capabilities.has(name)), word(capabilities.has(name))]);
  expect(shown).toEqual(declared);
});

test.each(Object.values(needs).flatMap((ofProject) => Object.keys(ofProject)))(
  "the suite %s in needs.ts exists",
  (suite) => {
    expect(existsSync(new URL(`test/${suite}.test.ts`, root))).toBe(true);
  },
);
