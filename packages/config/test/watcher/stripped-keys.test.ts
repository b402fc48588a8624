import { expect, test } from "vitest";
import * as z from "zod";
import { Secret } from "../support/secret.ts";
import { type Change, updated } from "../support/updated.ts";

const db = z.object({ pool: z.number() });
const schema = z.object({
  defaults: db,
  spare: db.nullable(),
  stages: z.record(z.string(), z.object({ db })),
  pools: z.array(db),
  named: z.array(z.object({ name: z.string(), pool: z.number() })),
});
const document = {
  defaults: { pool: 0 },
  spare: null,
  stages: { staging: { db: { pool: 1, token: "s" } }, prod: { db: { pool: 2, token: "p" } } },
  pools: [3, 4].map((pool) => ({ pool, token: `of-${pool}` })),
  named: ["a", "b"].map((name) => ({ name, pool: 1, token: `of-${name}` })),
};
const text = JSON.stringify(document);
const resized = (item: object): object => ({ ...item, pool: 9 });

test.each<[string, Change]>([
  ["a change in place", (d) => void d.pools[0].pool++],
  ["a move", (d) => void (d.spare = d.pools.pop())],
  ["a copy that replaces null", (d) => void (d.spare = resized(d.pools.pop()))],
  ["reversed copies", (d) => void (d.named = d.named.map(resized).toReversed())],
  ["a clone", (d) => ({ ...structuredClone(d), spare: { pool: 1 } })],
  [
    "a new object in the place of a moved one",
    (d) => void ([d.spare, d.stages.prod.db] = [d.stages.prod.db, { pool: 7 }]),
  ],
])("update() keeps each stripped key with its object after %s", async (_, change) => {
  const expected = structuredClone(document);
  const result = change(expected) ?? expected;
  expect(JSON.parse((await updated("json", text, change, schema)) ?? "")).toEqual(result);
});

test.each<[string, Change]>([
  ["a list item", (d) => void (d.pools[0] = { pool: 13 })],
  ["a cloned list item", (d) => void (d.pools = structuredClone(d.pools).toReversed())],
])("update() rejects a new object in the place of %s with stripped keys", async (_, change) => {
  await expect(updated("json", text, change, schema)).rejects.toThrow(/edit\(\).*is a new object/s);
});

test.each<[string, Change]>([
  ["comes with a shallow copy", (d) => void (d.stages.prod = { ...d.stages.staging })],
  ["is repeated in its list", (d) => void d.pools.push(d.pools[0])],
  [
    "is replaced by two copies",
    (d) => void (d.named = d.named.flatMap((item: object) => [{ ...item }, resized(item)])),
  ],
])("with stripped keys, update() rejects an object in two places that %s", async (_, change) => {
  await expect(updated("json", text, change, schema)).rejects.toThrow(/edit\(\).*two places/s);
});

const staged = z.object({ pool: z.number(), live: db, pending: db.optional() });
const stages = { pool: 0, token: "r", live: { pool: 1, token: "l" }, pending: { pool: 2, token: "p" } };

test.each<[string, Change]>([
  ["two spreads", ({ pending, ...rest }) => ({ ...rest, live: { ...rest.live, ...pending } })],
  ["two spreads at the root", ({ pending, ...rest }) => ({ ...rest, ...pending })],
  ["Object.assign()", ({ pending, ...rest }) => ({ ...rest, live: Object.assign(rest.live, pending) })],
])("update() rejects %s if one of the combined objects vanishes with stripped keys", async (_, change) => {
  await expect(updated("json", JSON.stringify(stages), change, staged)).rejects.toThrow(/edit\(\).*strips/s);
});

test("update() keeps the stripped keys of an object that is combined with one that stays", async () => {
  const change: Change = (d) => void (d.live = { ...d.live, ...d.pending });
  const written = await updated("json", JSON.stringify(stages), change, staged);
  expect(JSON.parse(written ?? "")).toEqual({ ...stages, live: { pool: 2, token: "l" } });
});

test("update() keeps the stripped keys of an object that a literal replaces under its key", async () => {
  const written = await updated("json", text, (d) => void (d.stages.prod = { db: { pool: 5 } }), schema);
  expect(JSON.parse(written ?? "").stages.prod).toEqual({ db: { pool: 5, token: "p" } });
});

test("update() does not copy the stripped keys of a template", async () => {
  const written = await updated("json", text, (d) => void d.named.unshift({ ...d.named[0], name: "c" }), schema);
  expect(JSON.parse(written ?? "").named).toEqual([{ name: "c", pool: 1 }, ...document.named]);
});

test("update() accepts an object in two places that has only a redacting instance", async () => {
  const secrets = z.record(z.string(), z.object({ key: z.string().transform((key) => new Secret(key)) }));
  const written = await updated(
    "json",
    '{"a":{"key":"k"},"c":{"key":"l","token":1}}',
    (d) => void (d.b = d.a),
    secrets,
  );
  expect(JSON.parse(written ?? "")).toMatchObject({ b: { key: "k" } });
});

test("update() keeps the stripped keys of copies that have only a numeric identifier", async () => {
  const tenants = Array.from({ length: 400 }, (_, tenantId) => ({
    tenantId,
    plan: "free",
    on: true,
    pool: 5,
    token: tenantId,
  }));
  const list = z.array(z.object({ tenantId: z.number(), plan: z.string(), on: z.boolean(), pool: z.number() }));
  const change: Change = (d) => d.toSpliced(3, 1).map(resized);
  expect(JSON.parse((await updated("json", JSON.stringify(tenants), change, list)) ?? "")).toEqual(change(tenants));
});

test.each([4, null, undefined])(
  "update() rejects a renamed key that would return to its default %s",
  async (fallback) => {
    const renaming = z.object({ size: z.number().optional() }).transform(({ size }) => ({ pool: size ?? fallback }));
    await expect(updated("json", '{"size":6}', resized, renaming)).rejects.toThrow(/edit\(\).*another value/s);
  },
);

test.each([
  ["id", "name", 1],
  ["priority", "host", 0],
])("update() accepts copies with a new %s that keep their %s", async (number, name, removed) => {
  const items = [1, 2, 3].map((n) => ({ [number]: n, [name]: `n${n}`, port: n, token: `of-${n}` }));
  const list = z.array(z.object({ [number]: z.number(), [name]: z.string(), port: z.number() }));
  const renumber: Change = (d) =>
    d.slice(removed).map((item: object, i: number) => ({ ...item, [number]: i + 2 - removed }));
  expect(JSON.parse((await updated("json", JSON.stringify(items), renumber, list)) ?? "")).toEqual(renumber(items));
});
