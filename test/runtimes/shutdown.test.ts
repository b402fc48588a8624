import { expect, test } from "vitest";
import { runOn } from "./support/runtimes.ts";

/** These versions differ in how `writeHead()` merges headers, and in the connections that `server.close()` resets. */
const versions = ["node-20", "node-26"] as const;
/** The project `embedded` already runs the files on this version. */
const current = `node-${process.versions.node.split(".")[0]}`;

test.for(versions.filter((node) => node !== current))("the tests of shutdown() pass on %s", async (node) => {
  const options = ["--project", "embedded", "--maxWorkers", "1", "--reporter", "verbose", "test/embedded/shutdown"];
  const report = await runOn(node, ["node_modules/vitest/vitest.mjs", "run", ...options], { NO_COLOR: "1" });
  expect(report).toContain("shutdown-servers.extended.test.ts");
  expect(report).toMatch(/Tests +(\d+) passed \(\1\)/);
});
