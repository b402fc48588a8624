import { connect } from "@quorate/core";
import { pause, untilAborted } from "@quorate/core/internal";
import { Mutex, Semaphore } from "@quorate/lock";
import { Shards } from "@quorate/shards";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";

test.each(["semaphore", "group of shards"])("each call of a burst rejects at the path of a %s", async (kind) => {
  await simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    const other = await connect(connectString, { logger: false });
    const client = await connect(connectString, { logger: false });
    if (kind === "semaphore") await new Semaphore(other, "/work", { limit: 1 }).acquire();
    else new Shards(other, "/work", { count: 1 }).run(({ signal }) => untilAborted(signal)).catch(() => {});
    await world.run("15s");
    const before = new Set(await other.children("/work"));

    const mutex = new Mutex(client, "/work");
    const calls: Promise<string>[] = [];
    for (let wave = 0; wave < 3; wave++) {
      for (let i = 0; i < 40; i++) calls.push(mutex.run(() => "ran").catch((error: { code: string }) => error.code));
      await pause(1);
    }
    expect(new Set(await Promise.all(calls))).toEqual(new Set(["INVALID_ARGUMENT"]));
    expect(new Set(await other.children("/work"))).toEqual(before);
  });
});
