/** The command, the inspector and the readers of queues and shared values, each in a process with a heap of 256 MB. */

import { truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { type Client, connect } from "@quorate/core";
import { Queue } from "@quorate/sync";
import type { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, expect, test } from "vitest";
import { RunningProcess } from "../support/process/running-process.ts";
import { zookeeperForFile } from "../support/zookeeper.ts";
import { type QuorateOptions, QuorateProcess, quorate } from "./support/quorate.ts";

const env = { NODE_OPTIONS: "--max-old-space-size=256" };
const sizeLimit = "exceeds the decoded size limit";
const arrays = `[${"[],".repeat(5_500_000)}[]]`;
const bomb = gzipSync(arrays);

let server: EmbeddedServer;
let directory: string;
let options: QuorateOptions;
let client: Client;

zookeeperForFile(
  async (zookeeper) => {
    server = zookeeper.server;
    directory = await zookeeper.temporaryDirectory();
    options = { connect: zookeeper.server.connectString, env };
  },
  { checkLeaks: false },
);

beforeAll(async () => {
  client = await connect(server.connectString, { sessionTimeoutMs: 40_000 });
});

afterAll(() => client.close());

test.each([
  [["config", "set", "/rejected"], bomb, sizeLimit],
  [["config", "set", "/rejected", "--format", "yaml"], arrays, "exceeds the YAML limit"],
  [["config", "set", "/rejected"], "[".repeat(5_000) + "]".repeat(5_000), "exceeds the nesting limit"],
  [["queue", "put", "/rejected"], bomb, sizeLimit],
  [["import", "-", "/rejected"], bomb, sizeLimit],
  [["set", "/rejected"], Buffer.alloc(20_000_000), "stdin exceeds the size limit"],
])("%j rejects input beyond a limit with status 2 (case %#)", async (args, input, message) => {
  expect(await quorate(args, { ...options, input })).toMatchObject({
    status: 2,
    stderr: expect.stringContaining(message),
  });
  expect(await client.exists("/rejected")).toBeUndefined();
});

test("config set and import stop reading a file of 1 GB at the limit", async () => {
  const file = join(directory, "huge");
  await writeFile(file, "");
  await truncate(file, 1_000_000_000);
  for (const args of [["config", "set", "/rejected", "--file"], ["import"]]) {
    const result = await quorate([...args, file], options);
    expect(result).toMatchObject({ status: 2, stderr: expect.stringContaining("exceeds the size limit") });
  }
});

test("config get reports the size limit, and config watch skips a value that exceeds it", async () => {
  await client.create("/watched", "1");
  await using watching = new QuorateProcess(["config", "watch", "/watched"], options);
  await watching.waitForOutput("version 0");
  await client.set("/watched", bomb);
  await watching.waitForOutput(sizeLimit);
  const got = await quorate(["config", "get", "/watched"], options);
  expect(got).toMatchObject({ status: 8, stderr: expect.stringContaining(sizeLimit) });
  await client.set("/watched", "2");
  await watching.waitForOutput("version 2");
});

test("config get --json prints text that escaping makes six times longer", async () => {
  const text = `${"a".repeat(8_191)}😀${"\u0001".repeat(16_000_000)}`;
  await client.create("/escapes", gzipSync(text));
  const { status, stdout } = await quorate(["config", "get", "/escapes", "--format", "text", "--json"], options);
  expect(status).toBe(0);
  expect((JSON.parse(stdout) as { readonly text: string }).text === text).toBe(true);
});

test("the inspector shows and replaces an oversized value, and rejects an oversized request", async () => {
  await client.create("/config/app", bomb, { parents: true });
  await using ui = new QuorateProcess(["ui", "--no-open", "--allow-changes", "--path", "/config"], options);
  await ui.waitForOutput("token=");
  const address = new URL(ui.stdout.trim());
  const cookie = (await fetch(address)).headers.get("set-cookie")?.split(";")[0] ?? "";
  const headers = { cookie, origin: address.origin, "content-type": "application/json" };
  const statusOf = async (route: string, body?: string): Promise<number> => {
    const response = await fetch(new URL(route, address), {
      headers,
      ...(body !== undefined && { method: "POST", body }),
    });
    await response.arrayBuffer();
    return response.status;
  };
  expect(await statusOf("/znode?path=/config/app")).toBe(200);
  expect(await statusOf("/versions?path=/config/app")).toBe(200);
  expect(await statusOf("/change", `${"[".repeat(3_000_000)}${"]".repeat(3_000_000)}`)).toBe(413);
  const edit = { do: "edit-config", path: "/config/app", text: "{}", version: 0 };
  expect(await statusOf("/change", JSON.stringify(edit))).toBe(200);
});

test("SharedValue and Queue reject oversized data, and the queue delivers the next item", async () => {
  await client.create("/shared", bomb);
  await new Queue(client, "/queue", { codec: "bytes" }).putMany([bomb, Buffer.from('"next"')]);
  const program = `
    import { connect } from "@quorate/core";
    import { Queue, SharedValue } from "@quorate/sync";
    const client = await connect(process.argv[1]);
    await new SharedValue(client, "/shared").get().catch((error) => console.log(error.message));
    console.log((await new Queue(client, "/queue").take()).value);
    await client.close();
  `;
  const args = ["--input-type=module", "-e", program, server.connectString];
  const { status, stdout } = await new RunningProcess(process.execPath, args, { env }).result;
  expect([status, ...stdout.trim().split("\n")]).toEqual([0, expect.stringContaining(sizeLimit), "next"]);
});
