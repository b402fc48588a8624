import { randomUUID } from "node:crypto";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { ConfigCollection } from "@quorate/config";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test, vi } from "vitest";
import { editTenant, readTenant } from "../src/control-plane/admin.ts";
import { configPath, configsPath } from "../src/paths.ts";
import { documentSchema } from "../src/tenant.ts";
import { connectQuietly } from "./support.ts";

/** Counts the validations and requests of one edit, in the control plane and in a worker's collection. */
async function costOfOneChange(tenantCount: number) {
  await using server = await EmbeddedServer.start();
  await using admin = await connectQuietly(server.connectString);
  await admin.create(configsPath, "", { parents: true });
  const transaction = admin.transaction();
  for (let i = 0; i < tenantCount; i++) {
    transaction.create(configPath(`t${i}`), JSON.stringify({ source: "orders", generation: randomUUID() }));
  }
  await transaction.commit();
  await using worker = await connectQuietly(server.connectString);
  const validate = vi.fn(() => true);
  await using configs = await ConfigCollection.open(worker, configsPath, { schema: documentSchema.refine(validate) });
  expect(configs.size).toBe(tenantCount);
  const { version } = await readTenant(admin, "t7");

  const changed: string[] = [];
  configs.on("change", ({ key }) => changed.push(key));
  validate.mockClear();
  let requests = 0;
  const count = (): void => void requests++;
  subscribe("tracing:quorate:operation:start", count);
  try {
    await editTenant(admin, "t7", { source: "returns" }, { version });
    await expect.poll(() => configs.get("t7")?.source).toBe("returns");
    await worker.sync("/");
  } finally {
    unsubscribe("tracing:quorate:operation:start", count);
  }
  return { changed, validations: validate.mock.calls.length, requests };
}

test("one change costs one validation and about as many requests with 2,000 tenants as with 20", async () => {
  const few = await costOfOneChange(20);
  const many = await costOfOneChange(2_000);
  for (const cost of [few, many]) expect(cost).toMatchObject({ changed: ["t7"], validations: 1 });
  expect(few.requests).toBeGreaterThan(0);
  // A cache can need one read or two for the events of a transaction.
  expect(many.requests).toBeLessThanOrEqual(few.requests + 5);
});
