import { connect } from "@quorate/core";
import { SharedValue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import * as z from "zod";

const long = 9223372036854775807n;
const rounded = Number(long);
const lenient = z.number().catch(0);

test.each<[string, z.ZodType, unknown]>([
  ["a fallback", z.object({ a: lenient, b: z.bigint() }), { a: rounded, b: long }],
  ["an asynchronous fallback", z.object({ a: lenient.refine(async () => true) }), { a: rounded }],
  ["a union", z.union([z.object({ a: z.number(), b: z.number() }), z.object({})]), { a: rounded, b: rounded }],
  [
    "an object's fallback",
    z.object({ a: z.number(), b: z.coerce.string() }).catch({ a: 0, b: "" }),
    { a: rounded, b: String(long) },
  ],
  ["a fallback and a strict number", z.object({ a: lenient, b: z.number() }), { a: rounded, b: rounded }],
  [
    "a fallback and a computation",
    z.object({ a: lenient, b: z.coerce.bigint().transform((id) => id % 16n === 0n) }),
    { a: rounded, b: false },
  ],
  [
    "a fallback and a random default",
    z.object({ a: lenient, id: z.number().default(Math.random) }),
    { a: rounded, id: expect.any(Number) },
  ],
])("a schema with %s gets a number only where it ignores a bigint", async (_name, schema, expected) => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { logger: false });
  await client.create("/value", `{"a":${long},"b":${long}}`);
  expect((await new SharedValue(client, "/value", { schema }).get()).value).toEqual(expected);
});
