import { expect, test } from "vitest";
import { exitedError } from "../../src/ensemble/backend.ts";

test("exitedError() puts the last Java exception on the first line, followed by the log", () => {
  const log = [
    "java.io.IOException: cannot bind the port",
    "\tat java.base/sun.nio.ch.Net.bind0(Native Method)",
    "Caused by: java.net.BindException: Address already in use",
    "[main] ERROR org.apache.zookeeper.util.ServiceUtils - Exiting JVM with code 1",
  ].join("\n");
  expect(exitedError(2, log).message).toBe(
    `member 2 has exited: java.net.BindException: Address already in use\n${log}`,
  );
  expect(exitedError(2, "Killed").message).toBe("member 2 has exited:\nKilled");
});
