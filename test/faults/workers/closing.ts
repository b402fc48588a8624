/**
 * The worker of close.test.ts. Connects and sets up znodes, watches and locks. On SIGUSR2 it waits for the given state,
 * starts many requests, and closes the client three times concurrently while they are pending. It must then exit on its
 * own.
 */
import { argv, env } from "node:process";
import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { driverOfRun } from "../../support/by-driver/driver-of-run.ts";

export type Report =
  | { readonly kind: "prepared"; readonly session: string }
  | {
      readonly kind: "closed";
      /** The results of each kind of request: error codes with their outcome, or `done`. */
      readonly endings: Readonly<Record<string, readonly string[]>>;
      /** The requests that have not settled. */
      readonly open: readonly string[];
    };

const [root = "", state = "", sessionTimeoutMs = "", closeMs = ""] = argv.slice(2);

const endings: Record<string, string[]> = {};
const open: string[] = [];

function track(name: string, promise: Promise<unknown>): void {
  open.push(name);
  void promise
    .then(
      () => "done",
      (error: { readonly code?: string; readonly outcome?: string }) => `${error.code} ${error.outcome ?? ""}`.trim(),
    )
    .then((end) => {
      open.splice(open.indexOf(name), 1);
      endings[name] = [...(endings[name] ?? []), end];
    });
}

async function readAll(events: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of events);
}

const client = await connect(env["QUORATE_CONNECT"] ?? "", {
  ...driverOfRun,
  sessionTimeoutMs: Number(sessionTimeoutMs),
});
await client.create(`${root}/ephemeral`, "", { mode: "ephemeral" });
const mutex = new Mutex(client, `${root}-lock`);
const lease = await mutex.acquire();
const watches = [client.watch(root), client.watch(root, { mode: "recursive" }), client.watch(`${root}/missing`)];
for (const watch of watches) track("watch", readAll(watch));
await Promise.all(watches.map(({ ready }) => ready));
track("states", readAll(client.states()));
track("acquire", mutex.acquire());
const go = new Promise((resolve) => process.once("SIGUSR2", resolve));
console.log(JSON.stringify({ kind: "prepared", session: String(client.session.id) } satisfies Report));
await go;

for await (const now of client.states()) if (now === state) break;
for (let count = 0; count < 100; count++) {
  track("create", client.create(`${root}/${count}`));
  track("ephemeral", client.create(`${root}/e-`, "", { mode: "ephemeral-sequential", protected: count % 2 === 0 }));
}
track("read", client.get(root));
track("bounded read", client.get(root, { timeoutMs: 60_000 }));
track("pinned", client.session.set(root, "1", { version: 0 }));
if (client.capabilities.has("transactions")) {
  track("transaction", client.transaction().create(`${root}/transacted`).commit());
}
track("late acquire", new Mutex(client, `${root}-late`).acquire());
track("release", lease.release());
await Promise.all([client.close({ timeoutMs: Number(closeMs) }), client.close(), client[Symbol.asyncDispose]()]);
await client.close();
track("after", client.get(root));
track("after", client.create(`${root}/after`));
track("after", mutex.acquire());
track("after", client.whenConnected());
track("watch", readAll(client.watch(root)));
await new Promise((resolve) => setImmediate(resolve));
console.log(JSON.stringify({ kind: "closed", endings, open } satisfies Report));
