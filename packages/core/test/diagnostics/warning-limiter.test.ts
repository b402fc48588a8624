import { expect, test } from "vitest";
import { testLogger } from "../../../../test/support/logger.ts";
import { warnOnce } from "../../src/diagnostics/warning-limiter.ts";

function recording() {
  const warnings: string[] = [];
  return { warnings, logger: testLogger({ warn: (message) => void warnings.push(message) }) };
}

test("warnOnce() logs only the first warning of each topic, which is the message by default", () => {
  const { logger, warnings } = recording();
  for (const message of ["a", "b", "a"]) warnOnce(logger, message);
  for (const message of ["c", "d"]) warnOnce(logger, message, { topic: "shared" });
  expect(warnings).toEqual(["a", "b", "c"]);
});

test("warnOnce() logs a topic again for another object in `per`", () => {
  const { logger, warnings } = recording();
  const [first, second] = [{}, {}];
  for (const per of [first, second, first]) warnOnce(logger, "a", { per });
  expect(warnings).toEqual(["a", "a"]);
});

test("warnOnce() forgets a topic after 10,000 later ones", () => {
  const { logger, warnings } = recording();
  for (let topic = 0; topic <= 10_000; topic++) warnOnce(logger, String(topic));
  for (const topic of ["1", "0"]) warnOnce(logger, topic);
  expect(warnings.slice(10_001)).toEqual(["0"]);
});
