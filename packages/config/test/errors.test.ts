import { expect, test } from "vitest";
import { ConfigInvalidError } from "../src/index.ts";

test("ConfigInvalidError has no own bigint, and its JSON has the mzxid in decimal", () => {
  const error = new ConfigInvalidError("/app", { reason: "schema", issues: [], version: 3, mzxid: 2n ** 60n });
  expect(error.mzxid).toBe(2n ** 60n);
  expect(Object.getOwnPropertyNames(error)).not.toContain("mzxid");
  expect(JSON.parse(JSON.stringify(error))).toMatchObject({
    code: "CONFIG_INVALID",
    message: error.message,
    reason: "schema",
    version: 3,
    mzxid: "1152921504606846976",
  });
});

test("the JSON of a ConfigInvalidError for a new value has no mzxid", () => {
  expect(JSON.stringify(new ConfigInvalidError("/app", { reason: "schema", issues: [] }))).not.toContain("mzxid");
});
