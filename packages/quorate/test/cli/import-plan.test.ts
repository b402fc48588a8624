import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { exportFormat } from "../../src/cli/export-format.ts";
import { type ImportStep, planImport } from "../../src/cli/import-plan.ts";

test.for([
  { action: "created", maxBytes: 1_048_526 },
  { action: "updated", maxBytes: 1_048_553 },
])("planImport() accepts exactly the data that lets a znode be $action", async ({ action, maxBytes }, { signal }) => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { logger: false });
  if (action === "updated") await client.create("/a");
  const plan = (bytes: number, overwrite = true): Promise<ImportStep[]> => {
    const data = Buffer.alloc(bytes).toString("base64").replace(/.{76}/g, "$&\r\n");
    const nodes = [{ path: "", data, encoding: "base64" }] as const;
    return planImport(client, { format: exportFormat, root: "/a", nodes }, { ...(overwrite && { overwrite }), signal });
  };
  const write = (bytes: number): Promise<unknown> =>
    action === "updated" ? client.set("/a", Buffer.alloc(bytes)) : client.create("/a", Buffer.alloc(bytes));

  await expect(plan(maxBytes + 1)).rejects.toThrow("exceeds the request limit");
  await expect(plan(maxBytes + 1, false)).rejects.toThrow("exceeds the request limit");
  await expect(write(maxBytes + 1)).rejects.toMatchObject({ code: "TOO_LARGE" });
  expect((await plan(maxBytes)).map((step) => step.action)).toEqual([action]);
  await write(maxBytes);
});
