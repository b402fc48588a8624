import { expect, test } from "vitest";
import * as driver from "../../src/driver.ts";
import * as deprecated from "../../src/driver-deprecated.ts";

const aliases = [
  ["cannot", "checkSupport"],
  ["confirm", "recordAcknowledgement"],
  ["congested", "sendBufferFullError"],
  ["hungUpEarly", "handshakeClosedError"],
  ["isCredentialRefused", "isCredentialRejected"],
  ["Rearming", "WatchRearmer"],
  ["sessionMoved", "sessionMovedError"],
  ["speaksTls", "tlsRequiredError"],
  ["tooLarge", "requestTooLargeError"],
  ["verdictIn", "sessionFailureOf"],
] as const;

test.for(aliases)("the deprecated export %s of @quorate/core/driver is an alias of %s", ([alias, name]) => {
  expect(Reflect.get(driver, name)).toBeTypeOf("function");
  expect(Reflect.get(driver, alias)).toBe(Reflect.get(driver, name));
});

test("@quorate/core/driver exports no deprecated values other than the listed aliases", () => {
  expect(new Set(Object.keys(deprecated))).toEqual(new Set(aliases.map(([alias]) => alias)));
});
