/**
 * One worker of restarted-transfers.test.ts. It makes a transfer under a lock, from a timer or for a request, and is
 * always between the debit and the credit when it gets SIGTERM.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";

export type Trigger = "timer" | "timer without HTTP" | "open request" | "accepted request" | "abandoned request";

const [servers, id, trigger] = process.argv.slice(2) as [string, string, Trigger];
const terminated = once(process, "SIGTERM");
const client = await connect(servers, { sessionTimeoutMs: 30_000 });

const record = (step: string): Promise<unknown> => client.create(`/ledger/${step} ${id}`, null);

function transfer(): Promise<void> {
  return new Mutex(client, "/locks/payer").run(async () => {
    await record("debit");
    console.log("debited");
    await terminated;
    await pause(200); // slow work, which outlasts a shutdown that does not wait for it
    await new Mutex(client, "/locks/payee").run(() => record("credit"));
  });
}

const server = createServer((_, response) => {
  if (trigger === "accepted request") response.writeHead(202).end();
  response.once("close", () => console.log("request ended"));
  void transfer().then(() => response.end());
});

const httpServers = trigger === "timer without HTTP" ? [] : [server];
if (httpServers.length > 0) {
  await once(server.listen(0, "127.0.0.1"), "listening");
  console.log(`listening on port ${(server.address() as AddressInfo).port}`);
}
if (trigger.startsWith("timer")) setTimeout(() => void transfer(), 0);

await terminated;
await client.shutdown({ httpServers, minDurationMs: 0, timeoutMs: 120_000 });
process.exit(0);
