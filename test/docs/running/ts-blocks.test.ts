import { afterAll, describe, expect, test } from "vitest";
import { isNativeExpected } from "../../support/by-driver/expected.ts";
import { eventually } from "../../support/eventually.ts";
import { CompiledBlocks } from "../compile.ts";
import { type CodeBlock, codeBlocks, documents } from "../documents.ts";
import { scenes } from "./scenes.ts";
import { Stage } from "./stage.ts";
import { startBlock } from "./start-block.ts";

const blocks = documents().flatMap((document) => codeBlocks(document));
const compiled = new CompiledBlocks(blocks);

afterAll(() => compiled[Symbol.dispose]());

test("what is said here of blocks is said of blocks there are", () => {
  const names = blocks.map(({ name }) => name);
  expect(Object.keys(scenes).filter((name) => !names.includes(name))).toEqual([]);
});

/** Where the binding cannot be compiled, its tests are skipped everywhere. */
const canRun = ({ code }: CodeBlock): boolean => isNativeExpected || !code.includes('"@quorate/native"');

describe.concurrent("runs as it stands:", () => {
  test.for(blocks.filter(canRun))("$name", async (block, { expect: expectHere }) => {
    const scene = scenes[block.name] ?? {};
    await using stage = await Stage.open({ tls: scene.tls === true });
    await scene.before?.(stage);
    await using running = await startBlock(compiled.fileOf(block), scene, stage);
    const { shows = /^/ } = scene;
    await scene.meanwhile?.(stage, running);
    if (scene.isEndless === true) {
      await running.says(shows);
      return;
    }
    expectHere(await running.result).toEqual({ status: 0, stderr: "", stdout: expect.stringMatching(shows) });
    // Whoever disposes of a client ends its session: only the one of this test is left.
    await eventually(() => stage.server.stats.sessions === 1);
  });
});
