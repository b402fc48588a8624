import { describe, expect, expectTypeOf, test } from "vitest";
import * as z from "zod";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { type Codec, type JsonForm, Queue, type QueueOptions } from "../../src/index.ts";

const path = "/jobs";

interface Invoice {
  due: Date;
}

describe("the value of an item", () => {
  test("has the JSON form of the queue's type without a schema or a codec", async () => {
    const client = await (await zookeeperForTest()).open();
    const queue = new Queue<Invoice>(client, path, { maxAttempts: 1 });
    await queue.put({ due: new Date(0) });
    expectTypeOf((await queue.list())[0]?.value).toEqualTypeOf<{ due: string } | undefined>();
    expectTypeOf((await queue.failed.list())[0]?.value).toEqualTypeOf<{ due: string } | undefined>();
    await using item = await queue.take();
    expectTypeOf(item.value).toEqualTypeOf<{ due: string }>();
    expect(item.value).toEqual({ due: "1970-01-01T00:00:00.000Z" });
    await queue.put(item.value);
    // @ts-expect-error -- the items have no Date
    const annotated: Queue<Invoice> = new Queue(client, path, { codec: "json" });
    expect(annotated).toBeInstanceOf(Queue);
  });

  test("has the queue's type with a schema or a codec", async () => {
    const client = await (await zookeeperForTest()).open();
    const schema = z.object({ due: z.coerce.date() });
    const codec: Codec<Date> = { encode: String, decode: (data) => new Date(Buffer.from(data).toString()) };
    expectTypeOf(new Queue(client, path, { schema })).toEqualTypeOf<Queue<Invoice, { due: unknown }>>();
    expectTypeOf(new Queue(client, path, { codec })).toEqualTypeOf<Queue<Date>>();
    expectTypeOf(new Queue<Date>(client, path, { codec })).toEqualTypeOf<Queue<Date>>();
    expectTypeOf(new Queue<Uint8Array>(client, path, { codec: "bytes" })).toEqualTypeOf<Queue<Uint8Array>>();
  });

  test("has either form if annotated options may lack a schema", async () => {
    const client = await (await zookeeperForTest()).open();
    const options: QueueOptions<Invoice> = { maxAttempts: 3 };
    type Either = Queue<Invoice | { due: string }, Invoice>;
    expectTypeOf(new Queue<Invoice>(client, path, options)).toEqualTypeOf<Either>();
    expectTypeOf(new Queue(client, path, options)).toEqualTypeOf<Either>();
    const converting: QueueOptions<Invoice, { due: unknown }> = { schema: z.object({ due: z.coerce.date() }) };
    expectTypeOf(new Queue(client, path, converting)).toEqualTypeOf<Queue<Invoice, { due: unknown }>>();
    expectTypeOf(new Queue(client, path, {} as QueueOptions<string>)).toEqualTypeOf<Queue<string>>();
  });

  test("keeps a type that JSON preserves, also in an annotation and a subclass", async () => {
    type Json = string | number | null | Json[] | { [key: string]: Json };
    interface Job {
      readonly id: string & { brand: "id" };
      note?: string;
      range: readonly [number, number?];
      steps: readonly Job[];
      extra: Record<string, unknown>;
      document: Json;
    }
    class Jobs extends Queue<Job> {}
    const client = await (await zookeeperForTest()).open();
    const queues: Queue<Job>[] = [new Queue(client, path), new Queue<Job>(client, path), new Jobs(client, path)];
    for (const queue of queues) expect(queue).toBeInstanceOf(Queue);
    expectTypeOf(new Queue(client, path)).toEqualTypeOf<Queue>();
    expectTypeOf<JsonForm<Json>>().toEqualTypeOf<Json>();
  });
});

test("JsonForm converts nested values, and omits methods", () => {
  interface Tree {
    at?: Date;
    children: Tree[];
  }
  expectTypeOf<JsonForm<Tree>["children"][number]["at"]>().toEqualTypeOf<string | undefined>();
  expectTypeOf<JsonForm<[URL, Date | null]>>().toEqualTypeOf<[string, string | null]>();
  expectTypeOf<JsonForm<(number | undefined)[]>>().toEqualTypeOf<(number | null)[]>();
  expectTypeOf<JsonForm<{ cents: bigint; format(): string }>>().toEqualTypeOf<{ cents: number | bigint }>();
});
