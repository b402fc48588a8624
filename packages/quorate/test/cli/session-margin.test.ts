import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { connectOptionsOf } from "../../src/cli/connection.ts";
import { call } from "../support/call.ts";

const flags = ["--session-timeout", "24s", "--session-margin", "16s"];

test("--session-margin sets the client's sessionMarginMs", async () => {
  const options = await connectOptionsOf({ connect: "zk", sessionTimeout: 24_000, sessionMargin: 16_000 });
  expect(options).toMatchObject({ sessionTimeoutMs: 24_000, sessionMarginMs: 16_000 });
});

test.each([
  [24_000, /^$/],
  [10_000, /^warning: --session-margin is reduced from 16000 to 7500 ms[^\n]*\n$/],
])("a command warns only if a granted timeout of %i ms reduces its margin", async (maxSessionTimeoutMs, warning) => {
  await using server = await EmbeddedServer.start({ maxSessionTimeoutMs });
  const result = await call([...flags, "ls", "--quiet"], server);
  expect(result).toMatchObject({ status: 0, stderr: expect.stringMatching(warning) });
});

test("a command names both flags if the margin is not less than the timeout", async () => {
  await using server = await EmbeddedServer.start();
  const { status, stderr } = await call(["ls", "--session-margin", "10s"], server);
  expect(status).toBe(2);
  expect(stderr).toContain("--session-margin must be less than --session-timeout (10s), got 10s");
});
