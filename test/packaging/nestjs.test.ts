import { readFile } from "node:fs/promises";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { RunningProcess } from "../support/process/running-process.ts";
import { Consumer } from "./consumer.ts";

describe.for(["10.4.22", "11.2.8", "12.6.3"])("NestJS %s", (version) => {
  let consumer: Consumer;

  beforeAll(async () => {
    const own = inject("tarballs").filter(({ name }) =>
      /\/(protocol|core|lock|leader|schedule|sync|nestjs)$/.test(name),
    );
    const nest = ["common", "core", "platform-express", "platform-fastify"];
    consumer = await Consumer.install(Object.fromEntries(own.map(({ name, file }) => [name, `file:${file}`])));
    // NestJS 12 supports Node.js 20, but its dependency file-type declares 22.
    await consumer.run("npm", "install", "--no-engine-strict", ...nest.map((name) => `@nestjs/${name}@${version}`));
    await consumer.write("app.mjs", await readFile(new URL("nestjs/app.mjs", import.meta.url), "utf8"));
  });

  afterAll(() => consumer?.[Symbol.asyncDispose]());

  test.for(["Express", "Fastify"])(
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
