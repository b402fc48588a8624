/** Drains a queue without the recipe: no watches, leases or lost responses. It shows the limit of the servers. */
import { clientOf, measured } from "./quorate-clients.ts";
import { filledQueue } from "./quorate-sync.ts";
import { serveCommands } from "./serve-commands.ts";

/** Reads `size` items concurrently, claims them in one transaction, and acks them in another. */
async function drained(servers: string, base: string, size: number, count: number): Promise<object> {
  const client = await clientOf(servers, 0);
  const { path } = await filledQueue(client, base, count);
  const latenciesUs = new Float64Array(count);
  return measured(latenciesUs, async () => {
    const names = await client.children(`${path}/items`);
    for (let first = 0; first < count; first += size) {
      const start = performance.now();
      const batch = names.slice(first, first + size);
      const znodes = await Promise.all(batch.map((name) => client.get(`${path}/items/${name}`)));
      const [claim, ack] = [client.transaction(), client.transaction()];
      for (const [index, name] of batch.entries()) {
        claim.set(`${path}/items/${name}`, znodes[index]?.data ?? null, { version: 0 });
        claim.create(`${path}/claims/${name}`, "x", { mode: "ephemeral" });
        ack.delete(`${path}/claims/${name}`).delete(`${path}/items/${name}`);
      }
      await claim.commit();
      await ack.commit();
      latenciesUs.fill((performance.now() - start) * 1000, first, first + size);
    }
  });
}

await serveCommands({ drained });
