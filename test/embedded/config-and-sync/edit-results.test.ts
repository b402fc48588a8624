import { randomUUID } from "node:crypto";
import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { SharedValue } from "@quorate/sync";
import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import * as z from "zod";

interface Settings {
  size?: number | null;
  db: { host: string };
  tenants: { id: number }[];
}
type Case = readonly [name: string, change: (draft: Settings) => unknown];

const settings: Settings = { size: 4, db: { host: "a" }, tenants: [{ id: 1 }, { id: 2 }] };
let client: Client;

beforeAll(async () => {
  client = await connect(inject("zookeeper").connectString);
});
afterAll(() => client.close());

describe.each([
  ["ConfigWatcher", "CONFIG_INVALID"],
  ["SharedValue", "SHARED_VALUE_INVALID"],
])("%s.edit()", (recipe, code) => {
  /** Returns the stored value after the edit, or "rejected". Without `stored`, the draft is the default value. */
  async function edited(stored: unknown, change: (draft: never) => unknown, schema: z.ZodType = z.unknown()) {
    const path = `/edit-${randomUUID()}`;
    await client.create(path, JSON.stringify(stored));
    const initial = stored === undefined ? settings : undefined;
    await using config = await ConfigWatcher.open(client, path, { schema, default: initial });
    const value = recipe === "SharedValue" ? new SharedValue(client, path, { schema, initial }) : config;
    const [result] = await Promise.allSettled([value.edit((draft) => change(draft as never))]);
    const { data, stat } = await client.get(path);
    if (result.status === "fulfilled") return JSON.parse(Buffer.from(data ?? []).toString()) as unknown;
    expect(result.reason).toMatchObject({ code, message: expect.stringContaining("(draft) => { ") });
    expect(stat.version).toBe(0);
    return "rejected";
  }

  test.each<Case>([
    ["an assigned number", (draft) => (draft.size = 8)],
    ["an assigned object", (draft) => (draft.db = { host: "b" })],
    ["an assigned object that equals the old one", (draft) => (draft.db = { host: "a" })],
    ["an asynchronous assignment", async (draft) => (draft.db.host = await Promise.resolve("b"))],
    ["Object.assign() on a part", (draft) => Object.assign(draft.db, { host: "b" })],
    ["an assignment of the same number", (draft) => (draft.size = 4)],
    ["an assignment of null", (draft) => (draft.size = null)],
    ["??= on a present key", (draft) => (draft.db ??= { host: "b" })],
    ["push()", (draft) => draft.tenants.push({ id: 3 })],
    ["pop()", (draft) => draft.tenants.pop()],
    ["splice()", (draft) => draft.tenants.splice(0, 1)],
    ["delete", (draft) => delete draft.size],
    ["++", (draft) => (draft.size as number)++],
  ])("rejects the result of %s, and writes nothing", async (_, change) => {
    expect([await edited(settings, change), await edited(undefined, change)]).toEqual(["rejected", "rejected"]);
  });

  test("rejects the results of push(), shift() and splice() on a stored array", async () => {
    expect(await edited([1], (draft: number[]) => draft.push(2))).toBe("rejected");
    expect(await edited([[1], [2]], (draft: number[][]) => draft.shift())).toBe("rejected");
    expect(await edited([1, 2, 3], (draft: number[]) => draft.splice(0, 1))).toBe("rejected");
    expect(await edited([1, 1, 2], (draft: number[]) => draft.splice(0, 1))).toBe("rejected");
  });

  test("stores a copy of a stored array from which the callback has removed a duplicate", async () => {
    expect(await edited([1, 1], (draft: number[]) => (draft.pop(), [...draft]))).toEqual([1]);
  });

  test("rejects the result of a map() that assigns to the items of a stored array", async () => {
    expect(await edited([{ id: 1 }], (draft: { id: number }[]) => draft.map((item) => (item.id = 2)))).toBe("rejected");
  });

  test.each<Case>([
    ["the changed draft", (draft) => Object.assign(draft, { size: 8 })],
    ["a copy of the changed draft", (draft) => ({ ...Object.assign(draft, { size: 8 }) })],
    ["an object around the draft", (draft) => ({ old: draft })],
  ])("stores %s", async (_, change) => {
    expect(await edited(settings, change)).toEqual(change(structuredClone(settings)));
  });

  test(`${recipe === "SharedValue" ? "stores" : "rejects"} null for an unchanged value without null`, async () => {
    expect(await edited(settings, () => null)).toEqual(recipe === "SharedValue" ? null : "rejected");
  });

  test.each<Case>([
    ["the assignment of null to a key that is null", (draft) => (draft.size = null)],
    ["splice() that removes nothing", (draft) => draft.tenants.splice(2)],
    ["a map() that assigns equal values", (draft) => draft.tenants.map((tenant, at) => (tenant.id = at + 1))],
  ])("rejects the result of %s, although the draft is unchanged", async (_, change) => {
    expect(await edited({ ...settings, size: null }, change)).toBe("rejected");
  });

  test("replaces a stored scalar with any kind of value", async () => {
    expect([await edited(1, () => [2]), await edited(null, () => ({ a: 1 }))]).toEqual([[2], { a: 1 }]);
  });
});
