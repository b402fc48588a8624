import { setTimeout as sleep } from "node:timers/promises";
import type { Client, Lease } from "@quorate/core";
import { Mutex } from "@quorate/lock";

const plan = "/seats";

/** Saves the seat assignments. The caller believes that it holds the lock. */
export type Write = (client: Client, lease: Lease, path: string, data: string) => Promise<unknown>;

/** The bug: if the lock was lost in the meantime, this overwrites sales made by the next holder. */
export const unfenced: Write = (client, _lease, path, data) => client.set(path, data);

/** The fix: the server rejects this write unless the lock is still held. */
export const fenced: Write = (_client, lease, path, data) => lease.transaction().set(path, data).commit();

/** Sells the next free seat, under a lock shared by all box offices. */
export async function sell(client: Client, customer: string, write: Write, payMs = 10_000): Promise<number> {
  await using lease = await new Mutex(client, "/locks/seats").acquire();
  if (!(await client.exists(plan))) await client.create(plan, "[]");
  const { data } = await client.get(plan);
  const seats = JSON.parse(new TextDecoder().decode(data ?? undefined)) as string[];
  await sleep(payMs); // The customer pays.
  await write(client, lease, plan, JSON.stringify([...seats, customer]));
  return seats.length + 1;
}
