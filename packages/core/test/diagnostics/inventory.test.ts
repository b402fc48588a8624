import { expect, test } from "vitest";
import { sharedState } from "../../src/runtime/realm.ts";

test("the shared inventory has every field that a released copy of core uses under that name", async () => {
  await import("../../src/diagnostics/inventory.ts");
  const fields = Object.keys(sharedState("inventory", () => ({})));
  expect(fields).toEqual(["clients", "collected", "sessions", "leases", "recipes"]);
});
