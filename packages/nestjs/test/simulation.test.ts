import assert from "node:assert/strict";
import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { Client } from "@quorate/core";
import { Queue } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { QuorateModule } from "../src/index.ts";

test("simulate() rejects if an assertion fails in a callback of the module's client", async () => {
  const simulation = simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble();
    world.process("service", async () => {
      @Module({ imports: [QuorateModule.forRoot({ servers: connectString })] })
      class AppModule {}
      const app = await NestFactory.createApplicationContext(AppModule, { logger: false });
      const queue = new Queue(app.get(Client), "/jobs");
      await queue.put(1);
      await queue.run(() => assert.fail("the job is wrong"));
    });
    await world.run("5s");
  });
  await expect(simulation).rejects.toMatchObject({ cause: { message: "the job is wrong" } });
});
