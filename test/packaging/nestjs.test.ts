import { readFile, symlink } from "node:fs/promises";
import { join, resolve } from "node:path";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { RunningProcess } from "../support/process/running-process.ts";
import { Consumer } from "./consumer.ts";

/** The versions of the HTTP adapters, which Nest does not publish with every release. */
type Adapters = { readonly Express?: string; readonly Fastify?: string };

/** The oldest and the newest release of each major version. Only the newest get adapters, which are slow to install. */
const releases: readonly (readonly [version: string, adapters: Adapters])[] = [
  ["10.0.0", {}],
  ["10.4.22", { Express: "10.4.22", Fastify: "10.4.22" }],
  ["11.0.0", {}],
  ["11.2.16", { Express: "11.2.16", Fastify: "11.2.8" }],
  ["12.0.0", {}],
  ["12.8.0", { Express: "12.8.0", Fastify: "12.6.3" }],
];

async function install(version: string, adapters: Adapters): Promise<Consumer> {
  const own = inject("tarballs").filter(({ name }) =>
    /\/(protocol|core|document|lock|leader|schedule|sync|nestjs)$/.test(name),
  );
  const platforms = Object.entries(adapters).map(([name, pinned]) => [
    `@nestjs/platform-${name.toLowerCase()}`,
    pinned,
  ]);
  const dependencies = {
    ...Object.fromEntries(platforms),
    "@nestjs/common": version,
    "@nestjs/core": version,
    "reflect-metadata": version === "10.0.0" ? "0.1.14" : "0.2.2",
  };
  const consumer = await Consumer.unpack(own, dependencies, {
    // npm still checks the ranges of all peers. It omits rxjs, whose thousands of files this repository already has.
    npm_config_omit: "peer",
    // NestJS 12 supports Node.js 20, but its dependency file-type declares 22.
    npm_config_engine_strict: "false",
    // @nestjs/core 12.0.0 declares version 11 of @nestjs/common as its peer.
    npm_config_legacy_peer_deps: String(version === "12.0.0"),
  });
  await symlink(resolve("node_modules/rxjs"), join(consumer.directory, "node_modules/rxjs"));
  return consumer;
}

describe.for(releases)("NestJS %s", ([version, adapters]) => {
  let consumer: Consumer;

  beforeAll(async () => {
    consumer = await install(version, adapters);
    for (const file of ["app.mjs", "import-orders.mjs"]) {
      await consumer.write(file, await readFile(new URL(`nestjs/${file}`, import.meta.url), "utf8"));
    }
  });

  afterAll(() => consumer?.[Symbol.asyncDispose]());

  test("startup and shutdown follow the documented order for every order of imports", async () => {
    await using server = await EmbeddedServer.start();
    const args = ["import-orders.mjs", server.connectString];
    await using app = new RunningProcess(process.execPath, args, { cwd: consumer.directory });
    const { status, stdout, stderr } = await app.result;
    expect({ status, stderr }).toEqual({ status: 0, stderr: "" });

    const inEachModule = (event: string): string[] => Array.from({ length: 5 }, () => event);
    const expected = [
      ...inEachModule("onApplicationBootstrap"),
      "job starts",
      "job ends",
      ...inEachModule("onModuleDestroy"),
      ...inEachModule("beforeApplicationShutdown"),
      "locked method ends",
      ...inEachModule("onApplicationShutdown"),
      "client closes",
    ];
    const applications = Object.entries(JSON.parse(stdout) as Record<string, string[]>);
    expect(applications).toHaveLength(48);
    for (const [imports, events] of applications) expect(events, imports).toEqual(expected);
  });

  test.for(Object.keys(adapters))(
    "on %s, SIGTERM ends keep-alive, and waits for leases before the last hook",
    async (adapter) => {
      await using server = await EmbeddedServer.start();
      const args = ["app.mjs", server.connectString, adapter];
      await using app = new RunningProcess(process.execPath, args, { cwd: consumer.directory, isTypedTo: true });
      await app.waitForOutput(/^http.*\n/);
      const url = app.stdout.trim();
      const connection = async () => (await fetch(url)).headers.get("connection");
      expect(await connection()).toBe("keep-alive");

      app.kill("SIGTERM");
      await app.waitForOutput("draining");
      expect.soft(await connection()).toBe("close");
      app.type("continue\n");
      const steps = [url, "draining", "mutex", "semaphore", "write lock", "multi-lock", "item", "database closes"];
      expect(await app.result).toMatchObject({ stdout: `${steps.join("\n")}\n`, stderr: "" });
      await eventually(() => server.leaks().sessions.length === 0);
    },
  );
});
