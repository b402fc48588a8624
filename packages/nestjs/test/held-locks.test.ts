import { Injectable } from "@nestjs/common";
import type { NestApplication } from "@nestjs/core";
import { Client } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { WithLock } from "@quorate/nestjs";
import { expect, test } from "vitest";
import { sleep } from "../../../test/support/sleep.ts";
import { contenders, logged, quorate, start } from "./support.ts";

const withoutTimeout = () => ({ imports: [quorate({ shutdownTimeoutMs: 3_600_000 })] });

test("close() without a signal gives up on a lock that stays held, and names it and the remedy", async () => {
  const app = await start(withoutTimeout());
  await new Mutex(app.get(Client), "/locks/a").acquire();
  await app.close();
  expect(logged).toEqual([
    expect.stringMatching(/^closing the client; still held: lock \/locks\/a\. .* release the lease/),
  ]);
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

test("close() finishes a locked method that starts while another lock uses up the timeout", async () => {
  const events: string[] = [];
  @Injectable()
  class Ledger {
    @WithLock("/locks/ledger")
    async transfer(): Promise<void> {
      await sleep(3_000);
      events.push("credit");
    }

    onApplicationShutdown(): void {
      events.push("database closes");
    }
  }
  const app = await start({ imports: [quorate({ shutdownTimeoutMs: 4_000 })], providers: [Ledger] });
  await new Mutex(app.get(Client), "/locks/a").acquire();
  const closing = (app as NestApplication).close("SIGTERM");
  await sleep(1_500);
  await Promise.all([app.get(Ledger).transfer(), closing]);
  expect(events).toEqual(["credit", "database closes"]);
});
