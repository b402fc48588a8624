/** Runs the manual's admin endpoint with a schema whose output differs from the stored form. */
import { ConfigWatcher } from "@quorate/config";
import { afterAll, describe, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { CompiledBlocks } from "../compile.ts";
import { codeBlock } from "../documents.ts";
import { Stage } from "./stage.ts";
import { startBlock } from "./start-block.ts";

const block = codeBlock("docs/reference/config.md#an-admin-endpoint");
const compiled = new CompiledBlocks([block]);

afterAll(() => compiled[Symbol.dispose]());

const path = "/config/flags";

/** A flag can also be a percentage, and the schema supplies a key. */
function withConversions(code: string): string {
  const schema = "z.record(z.string(), z.boolean())";
  expect(code).toContain(schema);
  const flag = "z.union([z.boolean(), z.number().transform((percent) => percent / 100)])";
  return code.replace(schema, `z.record(z.string(), ${flag}).transform((flags) => ({ ...flags, supplied: true }))`);
}

/** Starts the endpoint, lets another tool write `text`, and saves the flag `beta`. */
async function saveOver(stage: Stage, text: string): Promise<{ status: number; stored: string }> {
  await using running = await startBlock(
    compiled.fileOf(block),
    { env: () => ({ PORT: "0" }) },
    stage,
    withConversions,
  );
  await running.waitForOutput(/port: \d+/);
  const address = `http://127.0.0.1:${/port: (\d+)/.exec(running.stdout)?.[1]}/`;
  const load = async (): Promise<object> => ((await (await fetch(address)).json()) as { version: object }).version;
  const { version } = await stage.client.set(path, text);
  await eventually(async () => expect(await load()).toMatchObject({ version }));
  const body = JSON.stringify({ flag: "beta", on: true, version: await load() });
  const { status } = await fetch(address, { method: "POST", body });
  return { status, stored: Buffer.from((await stage.client.get(path)).data ?? []).toString() };
}

describe.concurrent("with a schema that converts, a save of the admin endpoint", () => {
  test.for([
    ["a valid document", '{"rollout":100}'],
    ["a document that does not parse", "{"],
    ["a document with another invalid flag", '{"rollout":"all","added":true}'],
  ] as const)("stores none of the schema's output over %s", async ([, text]) => {
    await using stage = await Stage.open();
    await using flags = await ConfigWatcher.open(stage.client, path, { default: { rollout: 0 }, history: 20 });
    await flags.set({ rollout: 100 });
    const { status, stored } = await saveOver(stage, text);
    expect(status).toBe(200);
    expect(JSON.parse(stored)).toEqual({ rollout: 100, beta: true });
  });

  test("fails and keeps an invalid document if the history lacks the last valid one", async () => {
    await using stage = await Stage.open();
    await stage.client.create(path, '{"old":true}', { parents: true });
    expect(await saveOver(stage, '{"old":true,}')).toEqual({ status: 500, stored: '{"old":true,}' });
  });
});
