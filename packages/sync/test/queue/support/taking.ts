import type { Client } from "@quorate/core";
import { expect } from "vitest";
import type { Queue, QueueItem } from "../../../src/index.ts";

/** Takes and acks `count` items, and returns their values. */
export async function drained<Value>(queue: Queue<Value>, count: number): Promise<Value[]> {
  const values: Value[] = [];
  for (let index = 0; index < count; index++) {
    const item = await queue.take({ timeoutMs: 30_000 });
    values.push(item.value);
    await item.ack();
  }
  return values;
}

/** Consumes and acks items up to and including the first one with the value `last`. */
export async function consumedUpTo<Value>(queue: Queue<Value>, last: Value): Promise<Value[]> {
  const values: Value[] = [];
  for await (const item of queue.consume()) {
    values.push(item.value);
    await item.ack();
    if (item.value === last) break;
  }
  return values;
}

/** Takes an item that the test expects to be available. */
export function taken<Value>(queue: Queue<Value>): Promise<QueueItem<Value>> {
  return queue.take({ timeoutMs: 30_000 });
}

/** Checks on the server that the queue has no items, claims, dead letters or records. */
export async function expectEmpty(client: Client, path: string): Promise<void> {
  await client.sync(path);
  for (const directory of ["items", "claims", "failed", "details", "keys"]) {
    expect((await client.exists(`${path}/${directory}`))?.numChildren ?? 0, directory).toBe(0);
  }
}
