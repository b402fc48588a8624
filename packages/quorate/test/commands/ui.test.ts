import { once } from "node:events";
import { chmod, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { type IncomingMessage, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { Call, call } from "../support/call.ts";

let server: EmbeddedServer;

zookeeperForFile((zookeeper) => {
  server = zookeeper.server;
});

interface PageResponse {
  readonly status: number | undefined;
  readonly cookie: string;
}

async function get(address: string, headers: Readonly<Record<string, string>> = {}): Promise<PageResponse> {
  const asking = request(address, { headers, agent: false }).end();
  const [response] = (await once(asking, "response")) as [IncomingMessage];
  response.resume();
  const [cookie = ""] = response.headers["set-cookie"] ?? [];
  return { status: response.statusCode, cookie };
}

/** Starts `quorate ui` and waits for its URL. */
async function opened(...args: readonly string[]): Promise<{ readonly serving: Call; readonly address: URL }> {
  const serving = new Call(["ui", ...args], server);
  await serving.says(/^http:.*$/m);
  return { serving, address: new URL(serving.stdout.trim()) };
}

test("ui serves only requests with its token cookie, host and origin, until Ctrl-C", async () => {
  const { serving, address } = await opened("--no-open");
  const page = address.origin;
  expect(await get(page)).toMatchObject({ status: 403 });
  expect(await get(`${page}/?token=0`)).toMatchObject({ status: 403 });
  const { status, cookie } = await get(address.href);
  expect([status, cookie]).toEqual([200, expect.stringMatching(/; HttpOnly; SameSite=Strict; Path=\/$/)]);
  const known = { cookie: cookie.split(";")[0] ?? "" };
  expect(await get(page, known)).toMatchObject({ status: 200 });
  expect(await get(page, { ...known, host: `localhost:${address.port}` })).toMatchObject({ status: 200 });
  // DNS rebinding, and a request from another page in the same browser.
  expect(await get(page, { ...known, host: `rebound.example:${address.port}` })).toMatchObject({ status: 403 });
  expect(await get(page, { ...known, host: "localhost" })).toMatchObject({ status: 403 });
  expect(await get(page, { ...known, origin: "http://localhost:1" })).toMatchObject({ status: 403 });
  serving.interrupt();
  expect(await serving.result).toMatchObject({ status: 130 });
  await expect(get(page)).rejects.toMatchObject({ code: "ECONNREFUSED" });
});

test("ui opens the browser with a single-use URL", async () => {
  skipWithout("xdg-open");
  const directory = await mkdtemp(join(tmpdir(), "quorate-ui-"));
  const [opener, visited] = [join(directory, "xdg-open"), join(directory, "visited")];
  await writeFile(opener, `#!/bin/sh\nprintf %s "$1" > ${visited}.new && mv ${visited}.new ${visited}\n`);
  await chmod(opener, 0o755);
  vi.stubEnv("PATH", `${directory}:${process.env["PATH"]}`);
  vi.stubEnv("DISPLAY", ":0");
  const { serving } = await opened();
  const address = await eventually(() => readFile(visited, "utf8"));
  expect(await get(address)).toMatchObject({ status: 200 });
  expect(await get(address)).toMatchObject({ status: 403 });
  serving.interrupt();
  await serving.result;
  vi.unstubAllEnvs();
  await rm(directory, { recursive: true });
});

test("ui reports a port in use", async () => {
  const taken = await call(["ui", "--no-open", "--port", String(server.port)], server);
  expect(taken).toMatchObject({
    status: 8,
    stdout: "",
    stderr: expect.stringContaining("address already in use"),
  });
});
