import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@quorate/core";
import { demoBackend } from "./backend.ts";
import { createTenant, editTenant, readTenant, removeTenant } from "./control-plane/admin.ts";
import { runSweeper } from "./control-plane/sweeper.ts";
import { dataPath } from "./paths.ts";
import { runWorker } from "./worker/worker.ts";

/** Runs a control plane and two workers. Two tenants are created, one is changed, a worker stops, and both are removed. */
export async function main(servers: string): Promise<void> {
  await using admin = await connect(servers);
  await using first = await connect(servers);
  await using second = await connect(servers);
  const stop = new AbortController();

  async function administer(): Promise<void> {
    const ids = ["acme", "globex"];
    for (const id of ids) await createTenant(admin, id, { source: `${id}-orders`, reportEverySeconds: 1 }, "ada");
    await sleep(1_500);

    console.log("acme changes its source, and one worker stops");
    const { version } = await readTenant(admin, "acme");
    await editTenant(admin, "acme", { source: "acme-returns" }, { version, author: "ada" });
    await first.drain();
    await sleep(1_500);

    for (const id of ids) await removeTenant(admin, id, (await readTenant(admin, id)).version);
    while ((await admin.exists(dataPath))?.numChildren) await sleep(100);
    console.log("both tenants are removed, and no data is left");
    stop.abort();
    await second.drain();
  }

  const working = [first, second].map((client) => runWorker(client, demoBackend));
  await Promise.all([...working, runSweeper(admin, stop.signal, 500), administer()]);
}
