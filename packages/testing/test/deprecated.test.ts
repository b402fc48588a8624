import { expect, test } from "vitest";
import * as testing from "../src/index.ts";

test.for([
  ["StandingEnsemble", "LocalCluster"],
  ["standingSettings", "recommendedSettings"],
] as const)("the deprecated export %s is an alias of %s", ([alias, name]) => {
  expect(testing).toHaveProperty(alias);
  expect(Reflect.get(testing, alias)).toBe(Reflect.get(testing, name));
});
