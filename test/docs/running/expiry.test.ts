import { FaultProxy, type WireOp } from "@quorate/testing";
import { afterAll, describe, expect, test } from "vitest";
import { sections } from "../../../docs/theme/pages.mjs";
import { eventually } from "../../support/eventually.ts";
import type { RunningProcess } from "../../support/process/running-process.ts";
import { CompiledBlocks } from "../compile.ts";
import { type CodeBlock, codeBlocks, documents } from "../documents.ts";
import { type Expiry, expiries, surviveExpiry } from "./expiries.ts";
import { type Scene, scenes } from "./scenes.ts";
import { Stage } from "./stage.ts";
import { startBlock } from "./start-block.ts";

/**
 * A block that never ends fails ts-blocks.test.ts unless its scene has `isEndless` or stops it. The pattern finds those
 * that a scene stops.
 */
const isLongRunning = ({ name, code }: CodeBlock): boolean =>
  scenes[name]?.isEndless === true || /for await|while \(|for \(;;|setInterval|SIG(TERM|INT)|\.listen\(/.test(code);

/** These only export a function, and open no session. packaging/next.test.ts runs the first in Next.js. */
const withoutSession = new Set([
  "docs/operating/frameworks.md#graceful-shutdown",
  "docs/recipes/queues.md#streams-and-child-processes",
]);

const blocks = documents()
  .flatMap((document) => codeBlocks(document))
  .filter(({ name }) => !withoutSession.has(name))
  .filter((block) => isLongRunning(block) || block.name in expiries);
const compiled = new CompiledBlocks(blocks);

afterAll(() => compiled[Symbol.dispose]());

test("expiries.ts has an entry for every long-running block, and none for a missing block", () => {
  expect(Object.keys(expiries).sort()).toEqual(blocks.map(({ name }) => name).sort());
});

const expiryOf = ({ name }: CodeBlock): Expiry =>
  expiries[name] ?? expect.unreachable(`${name} is long-running and needs an entry in expiries.ts`);

async function start(block: CodeBlock, scene: Scene, stage: Stage): Promise<RunningProcess> {
  const { before, replace } = expiryOf(block);
  await scene.before?.(stage);
  await before?.(stage);
  return startBlock(compiled.fileOf(block), scene, stage, (code) => (replace ? code.replace(...replace) : code));
}

describe.concurrent("continues its work after its session expires:", () => {
  test.for(blocks)("$name", async (block) => {
    const scene = scenes[block.name] ?? {};
    await using stage = await Stage.open({ tls: scene.tls === true });
    await using running = await start(block, scene, stage);
    await surviveExpiry(expiryOf(block), stage, running);
  });
});

describe.concurrent("works after it loses the response to its first request of each kind, and after an expiry:", () => {
  const guide = ["docs/getting-started.md", ...(sections()[0]?.paths ?? [])];
  const kinds: readonly (readonly WireOp[])[] = [
    ["exists", "getData", "getChildren", "getChildren2", "multiRead"],
    ["create", "create2"],
    ["multi", "setData", "delete"],
  ];

  test.for(blocks.filter(({ path }) => guide.includes(path)))("$name", async (block) => {
    const scene = scenes[block.name] ?? {};
    await using stage = await Stage.open();
    // Unlike failNext(), a proxy spares the stage's own client.
    await using proxy = await FaultProxy.listen({ target: { host: "127.0.0.1", port: stage.server.port } });
    const sendsOnlyPings = block.name === "docs/getting-started.md#when-the-connection-breaks";
    const drops = sendsOnlyPings ? [proxy.dropReply({ op: "ping" })] : kinds.map((op) => proxy.dropReply({ op }));
    const env = () => ({ ...scene.env?.(stage), QUORATE_CONNECT: proxy.connectString });
    await using running = await start(block, { ...scene, env }, stage);
    // These samples send requests only when they are called.
    if (/^docs\/recipes\/locks\.md#(overload|one-owner)/.test(block.name)) await expiryOf(block).ready(stage, running);
    await eventually(() => drops.some(({ state }) => state === "dropped"));
    await surviveExpiry(expiryOf(block), stage, running);
  });
});
