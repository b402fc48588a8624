import { setTimeout as sleep } from "node:timers/promises";
import { Injectable } from "@nestjs/common";
import type { NestApplication } from "@nestjs/core";
import { Client } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { WithLock } from "@quorate/nestjs";
import { expect, test } from "vitest";
import { contenders, gate, logged, quorate, start } from "./support.ts";

const withoutTimeout = () => ({ imports: [quorate({ shutdownTimeoutMs: 3_600_000 })] });

test("close() without a signal gives up on a lock that stays held, and names it", async () => {
  const app = await start(withoutTimeout());
  await new Mutex(app.get(Client), "/locks/a").acquire();
  await app.close();
  expect(logged).toEqual([expect.stringMatching(/^closing the client; still held: .*\/locks\/a/)]);
  expect(contenders("/locks/a")).toEqual([]);
});

test("close() with a signal waits longer than 3 s for a lock", async () => {
  const app = await start(withoutTimeout());
  const lease = await new Mutex(app.get(Client), "/locks/a").acquire();
  const closing = (app as NestApplication).close("SIGTERM");
  await sleep(3_500);
  expect(contenders("/locks/a")).toHaveLength(1);
  await Promise.all([lease.release(), closing]);
  expect(logged).toEqual([]);
});

test("close() also waits for a locked method that starts while it waits for another lock", async () => {
  const events: string[] = [];
  const started = gate();
  @Injectable()
  class Ledger {
    @WithLock("/locks/ledger")
    async transfer(): Promise<void> {
      started.open();
      await sleep(300);
      events.push("credit");
    }

    onApplicationShutdown(): void {
      events.push("database closes");
    }
  }
  const app = await start({ ...withoutTimeout(), providers: [Ledger] });
  const lease = await new Mutex(app.get(Client), "/locks/a").acquire();
  const closing = (app as NestApplication).close("SIGTERM");
  await sleep(100);
  await Promise.all([app.get(Ledger).transfer(), started.opened.then(() => lease.release()), closing]);
  expect(events).toEqual(["credit", "database closes"]);
});
