import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ConfigWatcher } from "@quorate/config";
import { connect } from "@quorate/core";
import { expect, inject, onTestFinished, test } from "vitest";
import * as z from "zod";
import { ownPath } from "../support/servers/own-path.ts";
import { quorate } from "./support/quorate.ts";

test("config set --schema --wait on a real ensemble exits with 0 if applied, 2 if invalid and 1 if rejected", async () => {
  const { members } = inject("zookeeper");
  const directory = await mkdtemp(join(tmpdir(), "quorate-rollout-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  const schemaFile = join(directory, "schema.mjs");
  const zod = new URL("../../node_modules/zod/index.js", import.meta.url).href;
  await writeFile(schemaFile, `import * as z from "${zod}";\nexport default z.object({ limit: z.number() });\n`);
  await using client = await connect(members[1] as string);
  const path = `${await ownPath(client)}/app`;
  await client.create(path, '{"limit":1}');
  // Stricter than the file.
  const schema = z.object({ limit: z.number().max(10) });
  await using config = await ConfigWatcher.open(client, path, { schema, report: { id: "web-1" } });
  await expect.poll(() => config.instances()).toHaveLength(1);
  const set = (text: string) =>
    quorate(["config", "set", path, text, "--schema", schemaFile, "--wait"], { connect: members[2] as string });
  const stored = async (): Promise<string> => {
    await client.sync(path, { quorum: true });
    return Buffer.from((await client.get(path)).data ?? []).toString();
  };

  expect(await set('{"limit":2}')).toMatchObject({ status: 0 });
  expect(config.value).toEqual({ limit: 2 });

  expect(await set('{"limit":"many"}')).toMatchObject({ status: 2, stderr: expect.stringContaining("limit") });
  expect(await stored()).toBe('{"limit":2}');

  const rejection = new RegExp(`web-1.*limit.*quorate config rollback ${path} 1`, "s");
  expect(await set('{"limit":11}')).toMatchObject({ status: 1, stderr: expect.stringMatching(rejection) });
  expect(await stored()).toBe('{"limit":11}');
  expect(config.value).toEqual({ limit: 2 });
});
