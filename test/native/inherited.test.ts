import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";

const config = fileURLToPath(new URL("../../node_modules/zookeeper/deps/zookeeper-client-c/config.h", import.meta.url));
const isCompiledSo = existsSync(config) && readFileSync(config, "utf8").includes("#define SOCK_CLOEXEC_ENABLED 1");

test.skipIf(!isCompiledSo)("a child process does not inherit the C client's sockets", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  expect(client.state).toBe("connected");
  const child = spawn("ls", ["-l", "/proc/self/fd"], { stdio: ["ignore", "pipe", "inherit"] });
  const [files] = await Promise.all([text(child.stdout), once(child, "close")]);
  expect(files).toContain("/dev/null");
  // Descriptors 0 to 2 are the child's standard streams.
  expect(files).not.toMatch(/ (?:[3-9]|\d{2,}) -> socket:/);
});
