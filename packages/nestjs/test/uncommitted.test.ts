import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import type { Term } from "@quorate/leader";
import { QuorateModule, RunAsLeader } from "@quorate/nestjs";
import { EmbeddedServer } from "@quorate/testing";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../../test/support/eventually.ts";
import { testLogger } from "../../../test/support/logger.ts";

test("a @RunAsLeader() method that returns without commit() logs a warning while it still leads", async () => {
  const server = await EmbeddedServer.start();
  onTestFinished(() => server.close());
  const warnings: string[] = [];
  const logger = testLogger({ warn: (message: string) => void warnings.push(message) });
  class Books {
    relay(term: Term): void {
      term.transaction().create("/relayed");
    }
  }
  RunAsLeader("/leader")(Books.prototype, "relay", Object.getOwnPropertyDescriptor(Books.prototype, "relay") ?? {});
  // oxlint-disable-next-line typescript/no-extraneous-class -- it is decorated below
  class App {}
  Module({ imports: [QuorateModule.forRoot({ servers: server.connectString, logger })], providers: [Books] })(App);
  const app = await NestFactory.createApplicationContext(App, { logger: false });
  onTestFinished(() => app.close());

  await eventually(() => warnings.length > 0);
  expect(warnings).toEqual([expect.stringContaining("leadership /leader returned with an uncommitted transaction")]);
  expect(server.leaks().ephemerals).toHaveLength(1);
});
