import { readFileSync } from "node:fs";
import { type Client, connect, QuorateError } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { describe, expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { type Call, calls, loop, loopEnded } from "./calls.ts";

const triggers = ["abort", "close", "close without a server", "drain"] as const;
type Trigger = (typeof triggers)[number];

const rows = readFileSync("packages/core/src/shutdown/README.md", "utf8")
  .replace(/^[^]*## How each call ends/, "")
  .split("\n")
  .filter((line) => /^\| (`|other )/.test(line))
  .map((line) => {
    const [, names = "", condition = "", abort = "", close = ""] = line
      .split("|")
      .map((cell) => cell.replaceAll("`", "").trim());
    return { names, condition, abort, close };
  });

/** The calls that have no row of their own. */
function othersOf(row: string): string[] {
  const isIterator = (name: string): boolean => /\b(states|watch\w*|changes|observe)\(\)$/.test(name);
  return Object.keys(calls).filter(
    (name) => !name.includes(", ") && isIterator(name) === row.startsWith("other iterators"),
  );
}

/** The rows of the manual's table, one for each call that a row covers. */
const documented = rows.flatMap(({ names, condition, abort, close }) => {
  const covered = condition === "" ? othersOf(names) : names.split(", ").map((name) => `${name}, ${condition}`);
  return covered.map((name) => ({ name, abort, close }));
});

test("connect() rejects with CONNECT when its signal aborts", async () => {
  await using server = await EmbeddedServer.start();
  server.freeze();
  const stop = new AbortController();
  const connecting = connect(server.connectString, { signal: stop.signal });
  await eventually(() => server.stats.connections > 0);
  stop.abort();
  await expect(connecting).rejects.toMatchObject({ code: "CONNECT" });
});

test("the table in packages/core/src/shutdown/README.md covers exactly the calls that are tested", () => {
  expect(documented.map(({ name }) => name).sort()).toEqual(Object.keys(calls).sort());
});

describe.for(documented)("$name", ({ name, abort, close }) => {
  const takesWork = /^(queue\.(run|consume)|schedule\.run|shards\.run|leaderLatch\.(run|terms))\(/.test(name);
  test.for(triggers.filter((trigger) => trigger !== "drain" || takesWork))(
    "ends as documented on %s",
    async (trigger) => {
      for (const call of [calls[name] ?? []].flat()) {
        expect(await endingOf(call, trigger, name.includes(", in the "))).toBe(
          trigger.startsWith("close") ? close : abort,
        );
      }
    },
  );
});

/** Starts the call, aborts it or closes its client, and describes the result in the words of the table. */
async function endingOf(call: Call, trigger: Trigger, isWorking: boolean): Promise<string> {
  const server = await EmbeddedServer.start();
  const client = await connect(server.connectString);
  const other = await connect(server.connectString);
  // Without a server, close() waits for its whole timeout.
  const close = (closing: Client): Promise<void> =>
    closing.close(closing.state === "connected" ? {} : { timeoutMs: 1 });
  onTestFinished(async () => {
    await Promise.all([close(client), close(other)]);
    await server.close();
  });
  const disconnect = async (): Promise<void> => {
    await server.close();
    await eventually(() => client.state !== "connected" && other.state !== "connected", { intervalMs: 2 });
  };
  const stop = new AbortController();
  let lease: { readonly signal: AbortSignal } | undefined;
  let finishWork = (): void => {};
  const start = await call({
    client,
    other,
    options: { signal: stop.signal },
    work: (held) =>
      new Promise((resolve) => {
        lease = held;
        finishWork = resolve;
      }),
    disconnect,
  });

  const started = start();
  let ending: string | undefined;
  void (Symbol.asyncIterator in started ? loop(started, async () => {}) : started).then(
    (result) => (ending = result === loopEnded ? "ends the iteration" : "resolves"),
    (error: unknown) => (ending = `rejects with ${describeError(error, stop.signal)}`),
  );
  if (isWorking) await eventually(() => lease);
  await untilIdle(server, other);
  expect({ ending, isWorking: lease !== undefined }).toEqual({ ending: undefined, isWorking });

  if (trigger === "close without a server") await disconnect();
  if (trigger === "abort") stop.abort();
  else if (trigger === "drain") void client.drain();
  else await close(client);
  await untilIdle(server, other);
  // No call ends before its callback.
  if (isWorking) expect(ending).toBeUndefined();
  const prefix = lease === undefined ? "" : `${lease.signal.aborted ? "aborts" : "keeps"} the lease, then `;
  finishWork();
  return prefix + (await eventually(() => ending, { intervalMs: 2 }));
}

function describeError(error: unknown, signal: AbortSignal): string {
  if (error === signal.reason) return "signal.reason";
  return QuorateError.isQuorateError(error) ? error.code : String(error);
}

/** Resolves when the server's state has not changed during ten round trips. */
async function untilIdle(server: EmbeddedServer, client: Client): Promise<void> {
  for (let unchanged = 0; unchanged < 10; ) {
    const before = server.stats;
    await (client.state === "connected" ? client.exists("/") : new Promise(setImmediate));
    const { lastZxid, watches } = server.stats;
    unchanged = lastZxid === before.lastZxid && watches === before.watches ? unchanged + 1 : 0;
  }
}
