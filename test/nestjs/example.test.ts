import { expect, test } from "vitest";
import { RunningProcess } from "../support/running-process.ts";
import { toolOptions } from "../support/tool-options.ts";

test("the CommonJS application in examples/nestjs-app compiles and passes its Jest tests", async () => {
  await using run = new RunningProcess("npm", ["test", "--", "--runInBand"], {
    cwd: "examples/nestjs-app",
    env: { NODE_OPTIONS: toolOptions },
  });
  const { status, stdout, stderr } = await run.result;
  expect({ status, output: stdout + stderr }).toEqual({
    status: 0,
    output: expect.stringMatching(/^Tests: +(\d+) passed, \1 total$/m),
  });
});
