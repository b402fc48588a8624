import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import type { Lease } from "@quorate/core";
import { currentLease, QuorateModule, RunAsLeader, RunOnSchedule, WithLock } from "@quorate/nestjs";
import { EmbeddedServer } from "@quorate/testing";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../../test/support/eventually.ts";
import { testLogger } from "../../../test/support/logger.ts";

const missingCommit = { code: "INVALID_ARGUMENT", message: expect.stringContaining("commit()") };

/** Starts an application whose decorated method does not commit its transaction. */
async function started(decorator: MethodDecorator) {
  const server = await EmbeddedServer.start();
  onTestFinished(() => server.close());
  const errors: unknown[] = [];
  const logger = testLogger({
    error: (_, fields) => void errors.push((fields as { error?: unknown } | undefined)?.error),
  });
  class Books {
    async relay(lease: Lease = currentLease()): Promise<void> {
      lease.transaction().create("/relayed");
    }
  }
  const descriptor = Object.getOwnPropertyDescriptor(Books.prototype, "relay") ?? {};
  decorator(Books.prototype, "relay", descriptor);
  Object.defineProperty(Books.prototype, "relay", descriptor);
  // oxlint-disable-next-line typescript/no-extraneous-class -- it is decorated below
  class App {}
  Module({ imports: [QuorateModule.forRoot({ servers: server.connectString, logger })], providers: [Books] })(App);
  const app = await NestFactory.createApplicationContext(App, { logger: false });
  onTestFinished(() => app.close());
  return { books: app.get(Books), errors };
}

test.for<[string, MethodDecorator]>([
  ["@RunAsLeader()", RunAsLeader("/it")],
  ["@RunOnSchedule()", RunOnSchedule("/it", { every: "1s" })],
])("a %s method fails if it returns without commit()", async ([, decorator]) => {
  const { errors } = await started(decorator);
  await eventually(() => errors.length > 0);
  expect(errors[0]).toMatchObject(missingCommit);
});

test.for([{}, { runTimeoutMs: 60_000 }, { reentrant: true }])(
  "a @WithLock() method with %o rejects if it returns without commit()",
  async (options) => {
    const { books } = await started(WithLock("/it", options));
    await expect(books.relay()).rejects.toMatchObject(missingCommit);
  },
);
