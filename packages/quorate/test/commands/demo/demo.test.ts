import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { call } from "../../support/call.ts";

test.each([
  ["the create request is lost", "before"],
  ["the create response is lost", "after"],
] as const)("demo names its root on an external server and leaves no znode there when %s", async (_what, when) => {
  await using server = await EmbeddedServer.start();
  const root = /^\/quorate-demo-/;
  server.failNext({ op: "create", path: root, when });
  const { status, stderr } = await call(["demo"], server);
  expect(status).toBe(6);
  const [said] = stderr.split("\n");
  expect(said).toMatch(/\(QUORATE_CONNECT\): writing under \/quorate-demo-[\da-f]+, which is deleted at the end$/);
  expect(said).toContain(server.connectString);
  expect(server.snapshot().znodes.filter(({ path }) => root.test(path))).toEqual([]);
});
