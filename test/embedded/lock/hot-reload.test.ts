import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import type { Client } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { EmbeddedServer } from "@quorate/testing";
import { expect, onTestFinished, test, vi } from "vitest";

test("the manual's hot reload module keeps its session and its locks when it is evaluated again", async () => {
  await using server = await EmbeddedServer.start();
  const [, sample = ""] =
    /## Hot reload\n.*?```ts\n(.*?)```/s.exec(await readFile("docs/operating/frameworks.md", "utf8")) ?? [];
  await mkdir("test-results", { recursive: true });
  const directory = await mkdtemp(resolve("test-results", "hot-reload-"));
  vi.stubEnv("QUORATE_CONNECT", server.connectString);
  onTestFinished(async () => {
    vi.unstubAllEnvs();
    Reflect.deleteProperty(globalThis, "zookeeper");
    await rm(directory, { recursive: true });
  });
  const evaluate = async (version: number): Promise<Client> => {
    const file = join(directory, `zookeeper-${version}.ts`);
    await writeFile(file, sample);
    return ((await import(file)) as { zookeeper(): Promise<Client> }).zookeeper();
  };

  await using first = await evaluate(1);
  const old = await new Mutex(first, "/lock").acquire();
  expect(await evaluate(2)).toBe(first);

  old.assertHeld();
  expect(server.leaks()).toMatchObject({ sessions: [first.session.id], ephemerals: [{ sessionId: first.session.id }] });
});
