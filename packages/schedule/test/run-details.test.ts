import { expect, test } from "vitest";
import { storedError } from "../src/run-details.ts";

test.for([
  ["https://app:s3cret@example.org/a", "https://...@example.org/a"],
  ["https://s3cret@example.org/@ada", "https://...@example.org/@ada"],
  ["https://s3cret@example.org:8443/@ada", "https://...@example.org:8443/@ada"],
  ["redis://:s3@cret@example.org:6379", "redis://...@example.org:6379"],
  ['postgres://app:s3/c#r?e"t@example.org/db', "postgres://...@example.org/db"],
  ["postgres://app:s3@cr#et@example.org/db", "postgres://...@example.org/db"],
  ["postgres://app:53#cret@example.org/db", "postgres://...@example.org/db"],
  ["smtp://ada@example.com:s3/cret@example.org:587", "smtp://...@example.org:587"],
  ["nats://a:s3cret@one,nats://b:s3cret@two", "nats://...@one,nats://...@two"],
])("storedError() omits the credentials of %s", ([url, stored]) => {
  expect(storedError(new Error("failed", { cause: url }))).toBe(`failed: ${stored}`);
});

test.for([
  "https://example.org:8443/@ada",
  "https://[::1]/@ada",
  "https://example.org?to=ada@example.org",
  '{"url":"https://example.org:8443","to":"ada@example.org"}',
])("storedError() keeps %s, which has no credentials", (message) => {
  expect(storedError(new Error(message))).toBe(message);
});

test("storedError() omits a password that the truncation would separate from its host", () => {
  const text = `https://app:${"s3cret".repeat(500)}@example.org`;
  for (const error of [new Error(text), { statusText: text }, { message: "failed", code: text }]) {
    expect(storedError(error)).toContain("https://...@example.org");
  }
});
