import { existsSync, readFileSync } from "node:fs";
import { posix } from "node:path";
import { describe, expect, test } from "vitest";
import { parse } from "yaml";
import { findVersionProblems, peersOf, withLatest, withoutPeers } from "../../scripts/latest-peers/peers.mjs";
import { vitestRuns } from "../../scripts/latest-peers/vitest-runs.mjs";

const latest = {
  "@nestjs/common": "13.0.0",
  "@nestjs/core": "13.0.0",
  "@opentelemetry/sdk-metrics": "4.0.0",
  undici: "9.0.0",
};
const paths = vitestRuns.flatMap((run) => run.paths);

test("peersOf() returns each peer of the manifests once, and no other package", () => {
  const manifests = [
    { dependencies: { undici: "7.0.0", "undici-types": "7.0.0" } },
    { devDependencies: { "@opentelemetry/api": "1.9.0", undici: "7.0.0" }, peerDependencies: { "@nestjs/core": "11" } },
  ];
  expect(peersOf(manifests)).toEqual(["@nestjs/core", "@opentelemetry/api", "undici"]);
});

test("withLatest() replaces the pinned versions and the ranges of peers, and adds no dependency", () => {
  const manifest = { devDependencies: { undici: "7.0.0", zod: "4.0.0" }, peerDependencies: { undici: "7.x" } };
  expect(withLatest(manifest, latest)).toEqual({
    devDependencies: { undici: "9.0.0", zod: "4.0.0" },
    peerDependencies: { undici: "9.0.0" },
  });
});

test("withoutPeers() removes the nested copies of a peer too", () => {
  const others = { "": {}, "packages/nestjs": {}, "node_modules/undici-types": {} };
  const peers = {
    "node_modules/undici": {},
    "node_modules/@nestjs/core/node_modules/tslib": {},
    "docs/node_modules/@nestjs/core": {},
  };
  expect(withoutPeers({ packages: { ...others, ...peers } })).toEqual({ packages: others });
});

describe("findVersionProblems()", () => {
  const releases = Object.entries(latest).map(([name, version]) => ({ name, version }));

  test("accepts the latest releases and their own dependencies", () => {
    expect(findVersionProblems([...releases, { name: "@opentelemetry/core", version: "3.0.0" }], latest)).toEqual([]);
  });

  test("reports a pinned copy that was loaded in addition to the latest release", () => {
    const loaded = [...releases, { name: "undici", version: "7.0.0" }];
    expect(findVersionProblems(loaded, latest)).toEqual(["the tests must load undici 9.0.0, got 7.0.0"]);
  });

  test("reports a peer that no test loaded", () => {
    const loaded = releases.filter(({ name }) => name !== "undici");
    expect(findVersionProblems(loaded, latest)).toEqual(["no test loaded undici"]);
  });
});

// Vitest ignores a path without tests if another path has some.
test("every path that test:latest-peers passes to vitest exists", () => {
  expect(paths.filter((path) => !existsSync(path))).toEqual([]);
});

test("test:latest-peers runs each file that the table of internals names", () => {
  const [section = ""] = /^## Latest peers$.*?^## /ms.exec(readFileSync("test/README.md", "utf8")) ?? [];
  const links = Array.from(section.matchAll(/\]\((\S+\.test\.ts)\)/g), ([, link]) => posix.join("test", link ?? ""));
  expect(links).not.toEqual([]);
  expect(links.filter((link) => !paths.some((path) => link.startsWith(path)))).toEqual([]);
});

test("a workflow runs test:latest-peers once a week", () => {
  const workflow = parse(readFileSync(".github/workflows/latest-peers.yml", "utf8"));
  expect(workflow.on.schedule).toEqual([{ cron: expect.stringMatching(/^\d+ \d+ \* \* \d$/) }]);
  expect(workflow.jobs["latest-peers"].steps).toContainEqual({ run: "npm run test:latest-peers" });
});
