import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { call } from "../../support/call.ts";

test.each([
  ["before it writes", "before"],
  ["and removes it where nobody knows whether it has written", "after"],
] as const)("demo says where it writes to servers that are not its own, %s", async (_what, when) => {
  await using server = await EmbeddedServer.start();
  const root = /^\/quorate-demo-/;
  server.failNext({ op: ["create", "create2"], path: root, when });
  const { status, stderr } = await call(["demo"], server);
  expect(status).toBe(6);
  const [said] = stderr.split("\n");
  expect(said).toMatch(/\(QUORATE_CONNECT\): writes below \/quorate-demo-[\da-f]+, and removes that znode at the end$/);
  expect(said).toContain(server.connectString);
  expect(server.snapshot().znodes.filter(({ path }) => root.test(path))).toEqual([]);
});
