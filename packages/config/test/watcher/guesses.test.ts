import { expect, test, vi } from "vitest";
import * as z from "zod";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigWatcher } from "../../src/index.ts";
import { Secret } from "../support/secret.ts";
import { type Change, planned, updated } from "../support/updated.ts";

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
const copyPool: Change = (d) => void (d.pools[0] = { pool: d.pools[0].pool + 10 });

test.each([true, false])("update() warns of a guess once, without values (stored: %s)", async (isStored) => {
  const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const client = await (await zookeeperForTest()).open({ logger });
  if (isStored) await client.create("/app", text);
  await using config = await ConfigWatcher.open(client, "/app", { schema, default: document });
  for (let i = 0; i < 2; i++) {
    await config.update((draft) => void copyPool(draft));
    expect(logger.warn.mock.calls.map(([message]): unknown => message)).toEqual([
      "config /app: update() had to guess which object keeps the keys that the schema strips; use edit()",
    ]);
  }
});

test.each<[string, boolean, Change]>([
  ["a copy without a name", true, copyPool],
  ["a copy that replaces null", true, (d) => void (d.spare = resized(d.pools.pop()))],
  ["a change in place", false, (d) => void d.pools[0].pool++],
  ["a move", false, (d) => void (d.spare = d.pools.pop())],
  ["copies with their names", false, (d) => void (d.named = d.named.map(resized).toReversed())],
  ["an unchanged clone of a list", false, (d) => ({ ...structuredClone(d), spare: { pool: 1 } })],
])("update() counts %s as a guess: %s", async (_, isGuess, change) => {
  expect(await planned("json", text, change, schema)).toMatchObject({ isGuess });
  expect(await planned("json", JSON.stringify(schema.parse(document)), change, schema)).toMatchObject({
    isGuess: false,
  });
});

test.each<[string, Change]>([
  ["comes with a shallow copy", (d) => void (d.stages.prod = { ...d.stages.staging })],
  ["is repeated in its list", (d) => void d.pools.push(d.pools[0])],
  ["replaces an object", (d) => void (d.stages.prod.db = d.defaults)],
  ["replaces a list item", (d) => void (d.pools[0] = d.defaults)],
])("with stripped keys, update() rejects an object in two places that %s", async (_, change) => {
  await expect(updated("json", text, change, schema)).rejects.toThrow(/edit\(\).*two places/s);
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

test("update() rejects a pairing that a numeric identifier contradicts", async () => {
  const tenants = Array.from({ length: 400 }, (_, tenantId) => ({
    tenantId,
    plan: "free",
    on: true,
    pool: 5,
    token: tenantId,
  }));
  const list = z.array(z.object({ tenantId: z.number(), plan: z.string(), on: z.boolean(), pool: z.number() }));
  await expect(updated("json", JSON.stringify(tenants), (d) => d.toSpliced(3, 1).map(resized), list)).rejects.toThrow(
    "edit()",
  );
});

test.each([4, null, undefined])(
  "update() rejects a renamed key that would return to its default %s",
  async (fallback) => {
    const renaming = z.object({ size: z.number().optional() }).transform(({ size }) => ({ pool: size ?? fallback }));
    await expect(updated("json", '{"size":6}', resized, renaming)).rejects.toThrow(/edit\(\).*its default/s);
  },
);

test("update() stores a renamed key that the schema reads and limits", async () => {
  const both = z
    .object({ size: z.number().optional(), pool: z.number().default(4) })
    .transform(({ size, pool }) => ({ pool: Math.min(size ?? pool, 8) }));
  expect(JSON.parse((await updated("json", '{"size":6}', resized, both)) ?? "")).toEqual({ pool: 9 });
});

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
