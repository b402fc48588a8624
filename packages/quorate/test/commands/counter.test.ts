import { AbortedError, connect } from "@quorate/core";
import { Semaphore } from "@quorate/lock";
import { AtomicCounter } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test, vi } from "vitest";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { awaitWrite, plainCommand, setAction } from "../../src/cli/command.ts";
import { call } from "../support/call.ts";

let server: EmbeddedServer;

zookeeperForFile((zookeeper) => {
  server = zookeeper.server;
});

test("counter get, set and add handle 64-bit values exactly", async () => {
  await using client = await connect(server.connectString);
  const largest = "9223372036854775807";
  expect(await call(["counter", "set", "/exact", largest], server)).toMatchObject({
    status: 0,
    stdout: `${largest}\n`,
  });
  expect(await new AtomicCounter(client, "/exact").get()).toBe(2n ** 63n - 1n);
  expect(await call(["counter", "add", "/exact"], server)).toMatchObject({ status: 8, stdout: "" });
  const added = await call(["counter", "add", "/exact", "-9007199254740993", "--json"], server);
  expect(JSON.parse(added.stdout)).toMatchObject({ path: "/exact", before: largest, after: "9214364837600034814" });
  expect(await call(["counter", "get", "/exact"], server)).toMatchObject({ stdout: "9214364837600034814\n" });
});

test("counter add increments by 1 by default", async () => {
  expect(await call(["counter", "add", "/builds"], server)).toMatchObject({ status: 0, stdout: "1\n", stderr: "" });
  expect(await call(["counter", "add", "/builds"], server)).toMatchObject({ status: 0, stdout: "2\n" });
});

test("counter get prints 0 and a note if the znode does not exist", async () => {
  const { status, stdout, stderr } = await call(["counter", "get", "/none"], server);
  expect({ status, stdout, stderr }).toEqual({ status: 0, stdout: "0\n", stderr: "/none does not exist yet\n" });
  const shown = await call(["counter", "get", "/none", "--json", "--quiet"], server);
  expect(JSON.parse(shown.stdout)).toEqual({ path: "/none", value: "0", exists: false });
});

test("counter set --if writes only if the current value matches", async () => {
  await call(["counter", "set", "/if", "41"], server);
  const conflict = await call(["counter", "set", "/if", "0", "--if", "40"], server);
  expect(conflict).toMatchObject({ status: 4, stdout: "41\n", stderr: "not set: expected 40, found 41\n" });
  expect(await call(["counter", "set", "/if", "0", "--if", "41"], server)).toMatchObject({ status: 0, stdout: "0\n" });
});

test("counter add rejects a non-integer amount, and a znode in a different layout", async () => {
  await using client = await connect(server.connectString);
  await client.create("/text", "7");
  expect(await call(["counter", "add", "/text", "1.5"], server)).toMatchObject({ status: 2 });
  expect(await call(["counter", "add", "/text"], server)).toMatchObject({ status: 8 });
  expect(await call(["counter", "add", "/text", "--layout", "text"], server)).toMatchObject({ stdout: "8\n" });
});

test.each([
  ["add", ["1"], "whether it was added"],
  ["set", ["5"], "whether it was set"],
])("counter %s exits with status 9 if the response is lost", async (command, rest, question) => {
  await call(["counter", "set", "/doubt", "0"], server);
  const failure = server.failNext({ op: "setData", path: "/doubt", when: "after" });
  const { status, stdout, stderr } = await call(["counter", command, "/doubt", ...rest, "--json"], server);
  expect(failure.state).toBe("dropped");
  expect({ status, stdout }).toEqual({ status: 9, stdout: "" });
  const { error } = JSON.parse(stderr) as { readonly error: { readonly code: string; readonly message: string } };
  expect(error).toMatchObject({ code: "CONNECTION_LOSS", message: expect.stringContaining(`unknown ${question}`) });
});

test("Ctrl-C during a write still reports that the outcome is unknown", async () => {
  const command = setAction(plainCommand({ name: "write", summary: "Write", examples: [] }), async ({ signal }) => {
    process.emit("SIGINT");
    await awaitWrite(
      Promise.reject(new AbortedError("write aborted", { cause: signal.reason })),
      "whether it was written",
    );
  });
  const stderrWrite = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  try {
    await command.parseAsync([], { from: "user" });
    expect(process.exitCode).toBe(130);
    expect(stderrWrite.mock.calls).toEqual([["quorate: write aborted; unknown whether it was written\n"]]);
  } finally {
    stderrWrite.mockRestore();
    process.exitCode = undefined;
  }
});

test.for(["10", "1000"])("delete and counter set repair a shared limit that was typed as %s", async (text) => {
  await using client = await connect(server.connectString);
  const { path } = await client.create(`/limit-${text}`, text);
  const semaphore = new Semaphore(client, `/permits-${text}`, { limit: { path } });
  await expect(semaphore.tryAcquire()).rejects.toMatchObject({ code: "BAD_LIMIT" });
  await call(["delete", path], server);
  expect(await call(["counter", "set", path, "1", "--layout", "int32"], server)).toMatchObject({ status: 0 });
  await semaphore.acquire();
  expect(await semaphore.tryAcquire()).toBeUndefined();
});
