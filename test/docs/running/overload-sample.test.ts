import { readFileSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { createDispatcher } from "@quorate/registry/undici";
import { getGlobalDispatcher, request } from "undici";
import { afterAll, describe, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import type { RunningProcess } from "../../support/process/running-process.ts";
import { CompiledBlocks } from "../compile.ts";
import { codeBlock } from "../documents.ts";
import { Stage } from "./stage.ts";
import { startBlock } from "./start-block.ts";

const sample = codeBlock("docs/recipes/locks.md#overload");
const path = "examples/kubernetes/src/serve.ts";
const example = {
  path,
  name: path,
  line: 1,
  code: readFileSync(path, "utf8")
    .replace(/"\.\/(.+)\.ts"/g, `"${pathToFileURL("examples/kubernetes/dist").href}/$1.js"`)
    .replace("timeoutMs: 10_000", "timeoutMs: 1_000")
    .replace("const logging", 'console.log("port:", String(port));\n$&'),
};
/** The same program with a callback that outlasts its `runTimeoutMs`. */
const withHungCallback = (block: typeof example): typeof example => ({
  ...block,
  name: `${block.name} with a hung callback`,
  code: block.code
    .replace('() => "reserved"', "() => new Promise<string>(() => {})")
    .replace("pause(20,", "pause(600_000,")
    .replace("timeoutMs: 1_000", "timeoutMs: 60_000, runTimeoutMs: 50"),
});
const hungSample = withHungCallback(sample);
const hungExample = withHungCallback(example);
const compiled = new CompiledBlocks([sample, example, hungSample, hungExample]);

afterAll(() => compiled[Symbol.dispose]());

const services = [
  { block: sample, hung: hungSample, lock: "/locks/stock", failureStatus: 500 },
  { block: example, hung: hungExample, lock: "/locks/order-1", failureStatus: 503 },
];
const anyPort = { env: () => ({ PORT: "0" }) };

const portOf = async (running: RunningProcess): Promise<number> =>
  Number(await eventually(() => /port: (\d+)/.exec(running.stdout)?.[1]));

async function order(origin: string, dispatcher = getGlobalDispatcher()): Promise<number> {
  const { statusCode, body } = await request(`${origin}/orders/1`, { method: "POST", dispatcher });
  await body.dump();
  return statusCode;
}

describe.for(services)("$block.name", ({ block, hung, lock, failureStatus }) => {
  test("keeps its share of a dispatcher's calls after a burst for a busy lock", async () => {
    await using stage = await Stage.open();
    await using running = await startBlock(compiled.fileOf(block), anyPort, stage);
    // The stage's service is the second instance, without which the dispatcher would eject none.
    stage.status = 202;
    const registry = new ServiceRegistry(stage.client);
    for (const port of [await portOf(running), stage.webPort]) {
      await registry.register({ name: "shop", address: "127.0.0.1", port });
    }
    await using dispatcher = createDispatcher(registry);
    const call = (): Promise<number> => order("http://shop.service", dispatcher);

    const holder = await new Mutex(stage.client, lock).acquire();
    const burst = await Promise.all(Array.from({ length: 20 }, call));
    await holder.release();

    expect(new Set([await call(), await call()])).toEqual(new Set([200, 202]));
    expect(new Set(burst)).toEqual(new Set([429, 202]));
  });

  test(`responds with ${failureStatus} to a single call and to a burst while it has no connection`, async () => {
    await using stage = await Stage.open();
    await using running = await startBlock(compiled.fileOf(block), anyPort, stage);
    const origin = `http://127.0.0.1:${await portOf(running)}`;
    await stage.server.close();
    expect(await order(origin)).toBe(failureStatus);
    const burst = await Promise.all(Array.from({ length: 10 }, () => order(origin)));
    expect(new Set(burst)).toEqual(new Set([failureStatus]));
  });

  test(`responds with ${failureStatus} if the callback exceeds runTimeoutMs`, async () => {
    await using stage = await Stage.open();
    await using running = await startBlock(compiled.fileOf(hung), anyPort, stage);
    expect(await order(`http://127.0.0.1:${await portOf(running)}`)).toBe(failureStatus);
  });
});
