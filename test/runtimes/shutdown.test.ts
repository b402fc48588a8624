import { expect, test } from "vitest";
import { runOn } from "./support/runtimes.ts";

/** These versions differ in how `writeHead()` merges headers, and in the connections that `server.close()` resets. */
test.for(["node-20", "node-26"] as const)("the tests of shutdown() pass on %s", async (node) => {
  const options = ["--project", "embedded", "--maxWorkers", "1", "--reporter", "verbose", "test/embedded/shutdown"];
  const report = await runOn(node, ["node_modules/vitest/vitest.mjs", "run", ...options], { NO_COLOR: "1" });
  expect(report).toContain("shutdown-servers.extended.test.ts");
  expect(report).toMatch(/Tests +(\d+) passed \(\1\)/);
});
