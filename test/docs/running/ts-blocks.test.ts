import { writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { RunningProcess } from "../../support/process/running-process.ts";
import { CompiledBlocks } from "../compile.ts";
import { type CodeBlock, codeBlock, codeBlocks, documents } from "../documents.ts";
import { type Scene, scenes } from "./scenes.ts";
import { Stage } from "./stage.ts";
import { startBlock } from "./start-block.ts";

const blocks = documents().flatMap((document) => codeBlocks(document));
const compiled = new CompiledBlocks(blocks);

afterAll(() => compiled[Symbol.dispose]());

test("every entry of scenes.ts matches a code block", () => {
  const names = blocks.map(({ name }) => name);
  expect(Object.keys(scenes).filter((name) => !names.includes(name))).toEqual([]);
});

/**
 * Blocks that use Kerberos are only compiled, because the embedded server has no GSSAPI:
 * test/processes/kerberos.test.ts makes their calls.
 * postgresql.test.ts and test/packaging/typeorm.test.ts run the blocks that need a database.
 */
const canRun = ({ code }: CodeBlock): boolean => !/"(@quorate\/kerberos|pg|typeorm)"/.test(code);

async function run(block: CodeBlock, scene: Scene, expectHere: typeof expect): Promise<void> {
  await using stage = await Stage.open({ tls: scene.tls === true });
  await scene.before?.(stage);
  await using running = await startBlock(compiled.fileOf(block), scene, stage);
  const { shows = /^/, failsWith, warns } = scene;
  await scene.meanwhile?.(stage, running);
  if (scene.isEndless === true) {
    await running.waitForOutput(shows);
    return;
  }
  const result = await running.result;
  // The stage's server is on loopback, so the default address of a registration is too.
  const stderr = result.stderr.replace(/^quorate warning: (registering 127\.0\.0\.1, |temporarily ejecting).*\n/gm, "");
  const ending =
    failsWith === undefined
      ? { status: 0, stderr: expect.stringMatching(warns ?? /^$/) }
      : { status: 1, stderr: expect.stringMatching(failsWith) };
  expectHere({ ...result, stderr }).toEqual({ ...ending, stdout: expect.stringMatching(shows) });
  // The block must close its clients, so only this test's session remains.
  await eventually(() => stage.server.stats.sessions === 1);
}

describe.concurrent("runs as written:", () => {
  test.for(blocks.filter(canRun))("$name", (block, context) => run(block, scenes[block.name] ?? {}, context.expect));
});

// The other blocks of these pages have run on an empty server above.
describe("runs on an empty server:", () => {
  const mainRecipe =
    /^(docs\/(recipes|reference)|packages)\/(locks?|fencing|leader|config|secrets|registry|http|liveness)\b/;
  const prepared = blocks.filter(({ name }) => mainRecipe.test(name) && scenes[name]?.before !== undefined);
  test.concurrent.for(prepared)("$name", (block, context) => {
    const scene = scenes[block.name]?.onEmptyServer ?? expect.unreachable("its scene needs onEmptyServer");
    return run(block, scene, context.expect);
  });
});

test("the Jest sample passes under Jest", async () => {
  const directory = dirname(compiled.fileOf(blocks[0] as CodeBlock));
  await writeFile(join(directory, "sample.test.cjs"), codeBlock("docs/testing/test-runners.md#jest", "js").code);
  const config = JSON.stringify({ rootDir: directory, testRegex: "sample.test.cjs$", transform: {} });
  await using jest = new RunningProcess(process.execPath, ["node_modules/jest/bin/jest.js", "--config", config]);
  expect(await jest.result).toMatchObject({ status: 0, stderr: expect.stringContaining("2 passed") });
});
