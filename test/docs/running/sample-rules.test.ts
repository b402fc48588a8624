/** Finds common omissions in the text of the samples. sample-failures.test.ts checks their behaviour. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { codeBlock, codeBlocks, docstringExamples, documents } from "../documents.ts";

const examples = execFileSync("git", ["ls-files", "examples/*/src/*.ts"], { encoding: "utf8" }).trim().split("\n");
const samples = [
  ...documents().flatMap((document) => codeBlocks(document)),
  ...docstringExamples(),
  ...examples.map((name) => ({ name, code: readFileSync(name, "utf8") })),
].filter(({ name }) => !/^docs\/testing\/|\/scenarios\//.test(name));

const samplesWith = (pattern: RegExp, unless?: RegExp): string[] =>
  samples.filter(({ code }) => pattern.test(code) && !unless?.test(code)).map(({ name }) => name);

const request = /\b(fetch|request)\(/;

test("every sample that sends an HTTP request has a timeout", () => {
  expect(samplesWith(request, /AbortSignal\.timeout|timeout\.abort|(run|item)TimeoutMs|healthCheck/)).toEqual([]);
});

test("every sample that sends an HTTP request checks its status", () => {
  expect(samplesWith(request, /\.ok\b|\bstatus(Code)? [<>=!]/)).toEqual([]);
});

// On Node.js 20, such a signal never aborts after a garbage collection.
test("no sample combines AbortSignal.timeout() with AbortSignal.any()", () => {
  expect(samplesWith(/^(?=[^]*AbortSignal\.any)(?=[^]*AbortSignal\.timeout)/)).toEqual([]);
});

test("every sample declares its leases with await using", () => {
  expect(samplesWith(/(const|let) \w+ = await .*\.(acquire|tryAcquire|downgrade|take)\(/)).toEqual([]);
});

// Next.js does not expose its HTTP server, so shutdown() would close the client during a request.
test("every sample that drains or handles SIGTERM outside Next.js stops with shutdown(), which waits for held locks", () => {
  expect(samplesWith(/client\.drain\(.*\);|\.(on|once)\("SIGTERM"/, /client\.shutdown\(/)).toEqual([
    "docs/operating/frameworks.md#graceful-shutdown",
  ]);
});

test("the services of examples/compose have more than the 28 s of shutdown() to stop", () => {
  const seconds = /stop_grace_period: (\d+)s/.exec(readFileSync("examples/compose/compose.yaml", "utf8"))?.[1];
  expect(Number(seconds)).toBeGreaterThan(28);
});

const skeletons = [
  ...["service", "metrics"].map((page) => `docs/operating/${page}.md`),
  ...["config", "config-rollout", "leader", "liveness", "queues", "registry", "schedule", "shards"].map(
    (page) => `docs/recipes/${page}.md`,
  ),
  "docs/reference/leader.md",
  ...["config", "leader", "liveness", "shards"].map((name) => `packages/${name}/README.md`),
].map((path) => ({ path, code: codeBlocks({ path, text: readFileSync(path, "utf8") })[0]?.code ?? "" }));
const readme = codeBlock("README.md#five-recipes-in-one-service");
const kubernetes = "examples/kubernetes/src/serve.ts";

test.for([readme, ...skeletons, { path: kubernetes, code: readFileSync(kubernetes, "utf8") }])(
  "the main sample of $path has the shape of a program that keeps running",
  ({ code }) => {
    expect(code).toMatch(/^const client = /m);
    expect(code).not.toMatch(/^await using /m);
    // The callback of a mutex returns, so its run() is awaited.
    expect(code).not.toMatch(/^(await|void) (?!new Mutex).*\.run\(/m);
    expect(code).not.toMatch(/\.register\([^]*("SIGTERM"|closeWithGrace\()/);
    expect(code).toMatch(
      /^(\S.* )?await (.*client\.closed|client\.shutdown\(|\(const .* of .*\.watch\(\))|^closeWithGrace\(/m,
    );
  },
);
