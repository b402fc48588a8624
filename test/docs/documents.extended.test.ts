import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";
import { ErrorCode } from "@quorate/protocol";
import { expect, test } from "vitest";
import { sections } from "../../docs/theme/pages.mjs";
import { anchors, codeBlocks, documents, externalLinks, links } from "./documents.ts";

test("every link to a file or heading in the repository resolves", () => {
  const leads = (from: string, file: string, anchor: string): boolean => {
    const target = file === "" ? from : resolve(dirname(from), file);
    return existsSync(target) && (anchor === "" || anchors(readFileSync(target, "utf8")).includes(anchor));
  };
  const broken = documents().flatMap((document) =>
    links(document)
      .filter(({ file, anchor }) => !leads(document.path, file, anchor))
      .map(({ file, anchor }) => `${relative(".", document.path)}: ${file}#${anchor}`),
  );
  expect(broken).toEqual([]);
});

test("every invariant in a folder's README quotes the title of a test in the file that it links", () => {
  const rows = documents()
    .filter(({ path }) => path.includes("/src/"))
    .flatMap(({ path, text }) => {
      const table = /^\| Invariant .*\n.*\n((?:\|.*\n)+)/m.exec(text)?.[1] ?? "";
      return table.match(/.+/g)?.map((row) => ({ path, row })) ?? [];
    });
  const isGuarded = ({ path, row }: (typeof rows)[number]): boolean => {
    const tests = [...row.matchAll(/\]\(([^)]+\.test\.ts)\): "((?:[^"]|", ")+)"/g)];
    const exists = ([, file = "", titles = ""]: RegExpExecArray): boolean => {
      const source = readFileSync(resolve(dirname(path), file), "utf8");
      return titles.split('", "').every((title) => source.includes(title));
    };
    return tests.length > 0 && tests.every(exists);
  };
  expect(rows.length).toBeGreaterThan(100);
  expect(rows.filter((row) => !isGuarded(row))).toEqual([]);
});

/**
 * The hosts that documents may link to. .github/workflows/links.yml checks that the pages exist, because that needs a
 * network.
 */
const expectedHosts = ["github.com", "standardschema.dev", "zookeeper.apache.org"];

test("every external link uses https and an expected host", () => {
  const odd = documents()
    .flatMap((document) => externalLinks(document).map((link) => ({ path: document.path, link })))
    .filter(({ link }) => {
      const url = URL.canParse(link) ? new URL(link) : undefined;
      return url?.protocol !== "https:" || !expectedHosts.includes(url.hostname);
    });
  expect(odd).toEqual([]);
});

test("the error reference names every error code", () => {
  const paths = execFileSync("git", ["ls-files", "packages/*/src/*.ts"], { encoding: "utf8" })
    .split("\n")
    .filter(Boolean);
  const sources = paths.map((path) => readFileSync(path, "utf8"));
  const own = sources.flatMap((text) =>
    [...text.matchAll(/readonly code = "([A-Z_]+)"/g)].map(([, code = ""]) => code),
  );
  expect(own).toContain("LEASE_LOST");
  const codes = new Set([...own, ...Object.keys(ErrorCode)]);
  const described = readFileSync("docs/reference/errors.md", "utf8");
  expect([...codes].filter((code) => !described.includes(`\`${code}\``))).toEqual([]);
});

test("every shipped alert has a row in the troubleshooting page, and no other alert has one", () => {
  const shipped = readFileSync("packages/otel/monitoring/alerts.yaml", "utf8").match(/(?<=^ +- alert: )\w+/gm);
  const described = readFileSync("docs/operating/troubleshooting.md", "utf8").match(/(?<=^\| `)Quorate\w+/gm);
  expect(shipped).toContain("QuorateNoLeader");
  expect(new Set(described)).toEqual(new Set(shipped));
});

test("the samples of the metrics page create one instrumentation in total", () => {
  expect(readFileSync("docs/operating/metrics.md", "utf8").match(/new QuorateInstrumentation\(/g)).toHaveLength(1);
});

// The project `docs` replaces this host with its own server, so running a sample does not show the mistake.
test("no sample of a README connects to the placeholder host zk1", () => {
  const samples = documents()
    .filter(({ path }) => path.endsWith("README.md"))
    .flatMap((document) => codeBlocks(document));
  expect(samples.filter(({ code }) => /\bzk1\b/.test(code)).map(({ name }) => name)).toEqual([]);
});

// At its prompt, zsh passes a trailing comment as arguments, and runs a line that starts with # as a command.
test("no shell command in a document has a comment", () => {
  const commented = documents().flatMap(({ path, text }) =>
    // Unlike codeBlocks(), this includes the indented blocks of list items.
    [...text.matchAll(/```(?:sh|bash|zsh|shell|console)\n(.*?)```/gs)]
      .flatMap(([, code = ""]) => code.split("\n"))
      .filter((line) => /(^|\s)#/.test(line.replace(/'[^']*'|"[^"]*"/g, "quoted")))
      .map((line) => `${path}: ${line}`),
  );
  expect(commented, "explain the command in prose or in a table").toEqual([]);
});

// Without the package, npx would download and run a name that this project does not own.
test("every page installs the command, or links to the installation, before it says npx quorate", () => {
  const installation = /npm install \.\/vendor\/quorate-\*\.tgz|getting-started\.md#install\)/;
  const premature = documents().filter(({ text }) => {
    const firstUse = text.search(/\bnpx\s+(-\S+\s+)*quorate\b/);
    return firstUse >= 0 && !installation.test(text.slice(0, firstUse));
  });
  expect(premature.map(({ path }) => path)).toEqual([]);
});

test("Getting started quotes examples/exclusive-job in full", () => {
  const example = readFileSync("examples/exclusive-job/src/main.ts", "utf8");
  expect(readFileSync("docs/getting-started.md", "utf8")).toContain(example);
});

test("the manual's index starts with a guide of twelve pages, with Getting started", () => {
  const [guide] = sections();
  expect(guide?.title).toBe("Guide");
  expect(["docs/getting-started.md", ...(guide?.paths ?? [])]).toHaveLength(12);
});

test("sections() returns the links in list items, and ignores those in prose", () => {
  const index = [
    "## Listed",
    "See [a](a.md).",
    "- [b](b.md), [c](c.md#heading) and\n  [d](../d.md)",
    "See [e](e.md).",
    "## Only prose",
    "[f](f.md) is elsewhere.",
  ].join("\n\n");
  expect(sections(index)).toEqual([{ title: "Listed", paths: ["docs/b.md", "docs/c.md", "d.md"] }]);
});

test("the README of the examples names every example", () => {
  const files = execFileSync("git", ["ls-files", "examples/*/*"], { encoding: "utf8" });
  const named = readFileSync("examples/README.md", "utf8").match(/examples\/[\w-]+/g);
  expect(new Set(named)).toEqual(new Set(files.match(/^examples\/[^/]+/gm)));
});

test("the manual's index links to every page", () => {
  const index = documents().find(({ path }) => path === "docs/README.md");
  const linked = (index === undefined ? [] : links(index)).map(({ file }) => `docs/${file}`);
  const pages = documents().filter(({ path }) => /^docs\/(?!README)/.test(path));
  expect(pages.map(({ path }) => path).filter((path) => !linked.includes(path))).toEqual([]);
});
