import { type Client, connect } from "@quorate/core";
import { Mutex, ReadWriteLock } from "@quorate/lock";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import { testLogger } from "../../support/logger.ts";
import { sleep } from "../../support/sleep.ts";
import type { AnyLock } from "../support/lock-kinds.ts";
import { runs } from "../support/runs.ts";

const kinds: Record<string, (client: Client, path: string) => AnyLock> = {
  "a reentrant mutex": (client, path) => new Mutex(client, path, { reentrant: true }),
  "a write lock": (client, path) => new ReadWriteLock(client, path).write,
};

describe.for(Object.entries(kinds))("a second object of %s", ([, create]) => {
  const play = (body: (lockOf: (key: number) => AnyLock, warnings: readonly string[]) => Promise<void>) =>
    simulate(runs(1), async (world) => {
      const warnings: string[] = [];
      const warn = (message: string): void => void (message.includes("nested") && warnings.push(message));
      const logger = testLogger({ warn });
      const client = await connect(world.ensemble().connectString, { logger });
      await body((key) => create(client, `/orders/${key}`), warnings);
    });

  test.for(["run", "acquire"])("warns once after 3 s if its %s() is nested in the first one's callback", (method) =>
    play((lockOf, warnings) =>
      lockOf(7).run(async () => {
        (method === "run" ? lockOf(7).run(() => {}) : lockOf(7).acquire()).catch(() => {});
        await sleep(2_900);
        expect(warnings).toEqual([]);
        await sleep(200);
        expect(warnings).toEqual([
          expect.stringMatching(/^lock \/orders\/7: .*only calls on the same object.*reentrant: true/),
        ]);
        await sleep(60_000);
        expect(warnings).toHaveLength(1);
      }),
    ),
  );

  test("does not warn of another key, a call that outlives its caller, or an ordinary waiter", () =>
    play(async (lockOf, warnings) => {
      const hold = (key: number): Promise<void> => lockOf(key).run(() => sleep(10_000));
      await Promise.all([hold(2), lockOf(1).run(() => hold(2))]);
      await Promise.all(await lockOf(1).run(() => [hold(1), hold(1)]));
      await Promise.all([hold(1), hold(1)]);
      expect(warnings).toEqual([]);
    }));
});
