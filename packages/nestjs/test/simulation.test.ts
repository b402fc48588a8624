import assert from "node:assert/strict";
import { Logger, Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { Client, connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Queue } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { QuorateModule, RunAsLeader } from "../src/index.ts";

test.for([
  { name: "no logger", logger: undefined },
  { name: "Nest's logger", logger: new Logger("Jobs") },
])("simulate() rejects if an assertion fails in a callback of the module's client with $name", async ({ logger }) => {
  const simulation = simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble();
    world.process("service", async () => {
      @Module({ imports: [QuorateModule.forRoot({ servers: connectString, logger })] })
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

test("@RunAsLeader() hands over 30 s after a failed health check, although its method hangs", () =>
  simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble();
    let isHealthy = true;
    class Stuck {
      @RunAsLeader("/leader", { healthCheck: { check: () => isHealthy, intervalMs: 100 } })
      lead(): Promise<never> {
        return new Promise(() => {});
      }
    }
    @Module({ imports: [QuorateModule.forRoot({ servers: connectString })], providers: [Stuck] })
    class AppModule {}
    world.process("service", () => NestFactory.createApplicationContext(AppModule, { logger: false }));
    await world.run("2s");
    const successor = new LeaderLatch(await connect(connectString), "/leader");
    void successor.run((term) => term.ended);
    isHealthy = false;
    await world.run("29s");
    expect(successor.isLeader).toBe(false);
    await world.run("3s");
    expect(successor.isLeader).toBe(true);
  }));
