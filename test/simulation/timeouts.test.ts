/** If no server is connected, the timeout of every public call says so. `timeouts/coverage.test.ts` checks the table. */
import { type Client, ConnectionLossError, type ConnectOptions, connect, TimeoutError } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { Queue } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import { type Outage, rows } from "./timeouts/table.ts";

const options = { timeoutMs: 1_000 };
const sentence = "no ZooKeeper server is connected";

interface Scene {
  readonly open: (options?: ConnectOptions) => Promise<Client>;
  readonly stopServers: () => void;
}

/** Resolves with the error of `run`. */
async function errorOf(run: (scene: Scene) => Promise<unknown>): Promise<unknown> {
  let error: unknown;
  await simulate({ seed: 1 }, async (world) => {
    const { connectString, members } = world.ensemble();
    await world.run("2s");
    error = await run({
      open: (given) => connect(connectString, { logger: false, ...given }),
      stopServers() {
        for (const member of members) member.kill();
      },
    }).catch((thrown: unknown) => thrown);
  });
  return error;
}

async function reach(client: Client, wanted: Outage): Promise<void> {
  for await (const state of client.states()) if (state === wanted) return;
}

function expectOutage(error: unknown): void {
  expect(error).toBeInstanceOf(TimeoutError);
  const { code, message, cause, outcome } = error as TimeoutError;
  expect(message.split(sentence), message).toHaveLength(2);
  expect(code).toBe("TIMEOUT");
  expect(cause).toBeInstanceOf(ConnectionLossError);
  expect(cause).toMatchObject({ outcome });
}

describe.for(["connecting", "suspended", "lost"] as const)("while the client's state is %s", (outage) => {
  const cases = rows.filter(({ outages }) => outages.includes(outage)).map((row) => [row.name, row] as const);

  test.for(cases)("the timeout of %s says that no server is connected", async ([, { prepare }]) => {
    const error = await errorOf(async ({ open, stopServers }) => {
      if (outage === "connecting") stopServers();
      const client = await open({ waitForSession: outage !== "connecting" });
      const start = await prepare(client);
      if (outage !== "connecting") stopServers();
      await reach(client, outage);
      return start(options);
    });
    expectOutage(error);
  });
});

test("the timeout of a wait that began before the outage says that no server is connected", async () => {
  const error = await errorOf(async ({ open, stopServers }) => {
    await new Mutex(await open(), "/lock").acquire();
    const mutex = new Mutex(await open(), "/lock");
    setTimeout(stopServers, 500);
    return mutex.acquire(options);
  });
  expectOutage(error);
});

test("a write that times out in an outage before it is sent is not applied", async () => {
  const error = await errorOf(async ({ open, stopServers }) => {
    stopServers();
    return (await open({ waitForSession: false })).set("/a", "", options);
  });
  expect(error).toMatchObject({ message: `set /a: timed out after 1000 ms: ${sentence}`, outcome: "not-applied" });
});

test("a call without timeoutMs rejects with the ConnectionLossError itself after operationTimeoutMs", async () => {
  const error = await errorOf(async ({ open, stopServers }) => {
    stopServers();
    return (await open({ waitForSession: false, operationTimeoutMs: 1_000 })).get("/a");
  });
  expect(error).toBeInstanceOf(ConnectionLossError);
});

test.for([
  ["a held lock", (client: Client) => new Mutex(client, "/lock").acquire(options), /1000 ms; \/lock is held by /],
  ["an empty queue", (client: Client) => new Queue(client, "/queue").take(options), /1000 ms$/],
] as const)("a connected client's timeout on %s has no cause", async ([, call, message]) => {
  const error = await errorOf(async ({ open }) => {
    await new Mutex(await open(), "/lock").acquire();
    return call(await open());
  });
  expect(error).toMatchObject({ code: "TIMEOUT", message: expect.stringMatching(message) });
  expect((error as TimeoutError).cause).toBeUndefined();
});
