import { Agent } from "node:http";
import { type Client, connect } from "@quorate/core";
import { expect, onTestFinished, test } from "vitest";
import { listeningPortOf, requestOrder } from "../docs/service-samples.ts";
import { eventually } from "../support/eventually.ts";
import { bundled } from "../support/process/bundled.ts";
import { RunningProcess } from "../support/process/running-process.ts";
import { faultFree, startEnsemble } from "../support/servers/ensembles.ts";
import type { Trigger } from "./transfer-worker.ts";

const workerFile = await bundled(new URL("transfer-worker.ts", import.meta.url));

/** Each worker has only one trigger, because an open request would keep the session alive for the other transfers. */
const cases: readonly { readonly trigger: Trigger; readonly response?: number | string }[] = [
  { trigger: "timer" },
  { trigger: "timer without HTTP" },
  { trigger: "open request", response: 200 },
  { trigger: "accepted request", response: 202 },
  { trigger: "abandoned request", response: "ECONNRESET" },
];
const transfers = Array.from({ length: 6 }, () => cases)
  .flat()
  .map((transfer, index) => ({ ...transfer, id: `${index} (${transfer.trigger})` }));

interface Worker {
  /** Sends SIGTERM after the debit, and checks the exit and the response. */
  stop(): Promise<void>;
}

function startWorker(servers: string, { id, trigger, response }: (typeof transfers)[number]): Worker {
  const running = new RunningProcess(process.execPath, [workerFile, servers, id, trigger]);
  onTestFinished(() => running[Symbol.asyncDispose]());
  const agent = new Agent();
  const call = async (): Promise<unknown> => (await requestOrder(await listeningPortOf(running), agent)).statusCode;
  const outcome = response === undefined ? undefined : call().catch((error: { code?: string }) => error.code ?? error);
  return {
    async stop() {
      await running.waitForOutput("debited");
      if (trigger === "abandoned request") agent.destroy();
      if (response !== undefined && trigger !== "open request") await running.waitForOutput("request ended");
      running.kill("SIGTERM");
      const { status, stderr } = await running.result;
      expect([status, await outcome], `${id}\n${stderr}`).toEqual([0, response]);
      expect(stderr).not.toContain("shutdown()");
    },
  };
}

/** The debits and credits, in the order in which the servers applied them. */
async function readLedger(client: Client): Promise<string[]> {
  await client.sync("/ledger", { quorum: true });
  const names = await client.children("/ledger");
  const entries = await Promise.all(
    names.map(async (name) => ({ name, zxid: (await client.exists(`/ledger/${name}`))?.czxid ?? 0n })),
  );
  return entries.toSorted((a, b) => Number(a.zxid - b.zxid)).map(({ name }) => name);
}

test("shutdown() leaves no transfer half done when 30 workers in turn get SIGTERM while they hold a lock", async () => {
  await using ensemble = await startEnsemble({ ...faultFree, nodes: 3 });
  await using client = await connect(ensemble.connectString);
  await client.create("/ledger", null);

  let holder: Worker | undefined;
  for (const transfer of transfers) {
    await client.sync("/", { quorum: true });
    const successor = startWorker(ensemble.connectString, transfer);
    // The successor is already waiting for the lock when the holder is stopped.
    const contenders = holder === undefined ? 1 : 2;
    await eventually(async () => (await client.children("/locks/payer")).length === contenders);
    await holder?.stop();
    holder = successor;
  }
  await holder?.stop();

  expect(await readLedger(client)).toEqual(transfers.flatMap(({ id }) => [`debit ${id}`, `credit ${id}`]));
});
