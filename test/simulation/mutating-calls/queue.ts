import type { Client } from "@quorate/core";
import { Queue, type QueueItem } from "@quorate/sync";
import { path, type Row, rowsOf, type Step } from "./row.ts";

type Saved = { item: QueueItem<unknown>; id: string };
type QueueStep = Step<Queue, Saved>;

const queueOf = (client: Client, maxItems?: number) => new Queue(client, path, { id: "c", maxItems });
const putAndTake: QueueStep = async (queue, s) => {
  await queue.put("job", { key: "k" });
  s.item = await queue.take();
};
const saveFailedId: QueueStep = async (a, s) => (s.id = (await a.failed.list())[0]?.id ?? "");
const deadLetter: QueueStep = async (a, s) => {
  await s.item.deadLetter();
  await saveFailedId(a, s);
};
const ack: QueueStep = (_, s) => s.item.ack();
const putNew: QueueStep = (a) => a.put("new");
const putAgain = (b: Queue) => b.put("again", { key: "k" });

async function acked(item: QueueItem<unknown>): Promise<unknown> {
  await item.ack();
  return item.value;
}

async function runOne(b: Queue): Promise<unknown> {
  const stop = new AbortController();
  const values: unknown[] = [];
  const running = b.run((item) => void values.push(item.value), { signal: stop.signal });
  setTimeout(() => stop.abort(), 2_000);
  await running;
  return values;
}

export const queueRows: readonly Row[] = [
  ...rowsOf<Queue, Saved>({ make: queueOf, before: putAndTake, warm: (b) => b.stats() }, [
    { name: "Queue.put() with a key that was acked", write: ack, call: putAgain },
    {
      name: "Queue.put() with a key that A has used",
      write: (a) => a.put("A's", { key: "j" }),
      call: (b) => b.put("B's", { key: "j" }),
    },
    {
      name: "Queue.put() into a queue that was full",
      make: (client) => queueOf(client, 1),
      write: ack,
      call: putAgain,
    },
    {
      name: "Queue.put() into a queue that A has filled",
      make: (client) => queueOf(client, 2),
      write: putNew,
      call: (b) => b.put("B's", { timeoutMs: 8_000 }),
      rejects: "TIMEOUT",
    },
    {
      name: "Queue.putMany() after a delete",
      before: (a) => a.put(0),
      write: (_, s) => s.clientA.delete(path, { recursive: true }),
      call: (b) => b.putMany([1, 2]),
    },
    { name: "Queue.take() after put()", write: putNew, call: (b) => b.take().then(acked) },
    {
      name: "Queue.take() after A's take()",
      before: (a) => a.putMany([1, 2]),
      write: (a) => a.take(),
      call: (b) => b.take().then(acked),
    },
    {
      name: "Queue.consume() after put()",
      write: putNew,
      call: async (b) => {
        for await (const item of b.consume()) return acked(item);
        throw new Error("consume() ended without an item");
      },
    },
    { name: "Queue.run() after put()", write: putNew, call: runOne },
    { name: "FailedItems.retry() after deadLetter()", write: deadLetter, call: (b, s) => b.failed.retry(s.id) },
    { name: "FailedItems.delete() after deadLetter()", write: deadLetter, call: (b, s) => b.failed.delete(s.id) },
    { name: "FailedItems.retryAll() after deadLetter()", write: deadLetter, call: (b) => b.failed.retryAll() },
    { name: "FailedItems.deleteAll() after deadLetter()", write: deadLetter, call: (b) => b.failed.deleteAll() },
    {
      name: "FailedItems.retry() after A's retry()",
      before: async (a, s) => {
        await putAndTake(a, s);
        await deadLetter(a, s);
      },
      write: (a, s) => a.failed.retry(s.id),
      call: (b, s) => b.failed.retry(s.id),
      rejects: "NO_NODE",
    },
    {
      name: "FailedItems.delete() of an item of an earlier release",
      before: undefined,
      write: async (a, s) => {
        await s.clientA.create(`${path}/failed/q0-`, "1", { mode: "persistent-sequential", parents: true });
        await saveFailedId(a, s);
      },
      call: (b, s) => b.failed.delete(s.id),
    },
  ]),
  ...rowsOf<Queue, Saved>(
    { make: queueOf, warm: putAndTake, isWarmOnly: true },
    (["ack", "release", "deadLetter"] as const).map((method) => ({
      name: `LeasedItem.${method}() after put()`,
      write: putNew,
      call: (_, s) => s.item[method](),
    })),
  ),
];

/** The exception to the rule: a consumer chooses from the items that its server has. */
export const [takeAfterUrgentPut] = rowsOf<Queue>({ make: queueOf, before: (a) => a.put("normal") }, [
  {
    name: "Queue.take() after a put() with a higher priority",
    write: (a) => a.put("urgent", { priority: 1 }),
    call: (b) => b.take().then(acked),
  },
]) as [Row];
