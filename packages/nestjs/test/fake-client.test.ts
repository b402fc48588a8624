import { Injectable } from "@nestjs/common";
import { Test } from "@nestjs/testing";
import { Client } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { QuorateModule } from "@quorate/nestjs";
import { Queue } from "@quorate/sync";
import { expect, test, vi } from "vitest";
import { quorate } from "./support.ts";

test("a provider can construct a recipe with an automatic mock of the client", async () => {
  @Injectable()
  class Orders {
    readonly mutex: Mutex;
    readonly queue: Queue;

    constructor(client: Client) {
      this.mutex = new Mutex(client, "/locks/orders");
      this.queue = new Queue(client, "/queues/orders");
    }
  }
  const mock = new Proxy({}, { get: (_, key) => (key === "then" ? undefined : vi.fn()) });
  const builder = Test.createTestingModule({ imports: [quorate(), QuorateModule.forTesting()], providers: [Orders] });
  const app = await builder.overrideProvider(Client).useValue(mock).compile();
  await app.init();
  expect(app.get(Orders).mutex.path).toBe("/locks/orders");
  await app.close();
});

test("close() drains and closes a fake client that has only those methods", async () => {
  const fake = { drain: vi.fn(), close: vi.fn() };
  const app = await Test.createTestingModule({ imports: [quorate()] })
    .overrideProvider(Client)
    .useValue(fake)
    .compile();
  await app.init();
  await app.close();
  expect(fake.drain).toHaveBeenCalledOnce();
  expect(fake.close).toHaveBeenCalledOnce();
});
