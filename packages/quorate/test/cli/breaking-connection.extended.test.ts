import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { Call } from "../support/call.ts";

test("config set names jute.maxbuffer while the server drops its request", async () => {
  await using server = await EmbeddedServer.start({ maxRequestBytes: 4_096 });
  const command = new Call(["config", "set", "/app", JSON.stringify("x".repeat(5_000))], server);
  await command.says("warning: the connection keeps breaking").finally(() => command.interrupt());
  expect((await command.result).stderr).toContain("jute.maxbuffer");
});
