import { describe, expect, test } from "vitest";
import { codecNamed } from "../../src/codecs.ts";
import { type Change, edited } from "../support/edited.ts";

const rename: Change = (d) => {
  d.b = d.a;
  delete d.a;
};
const base = "a: &a\n  num: 1\n  flag: off\n  mode: 0640\n";
const account = "  host: h\n  port: 1\n  pw: !env A\n  tls: on\n";
const changedAccount = "  host: h\n  port: 1\n  pw: !env B\n  tls: off\n";
const users = "- name: b\n  pw: !env B\n- name: a\n  pw: !env A\n";

/** Deletes the key `old`, and assigns the entries to the map `to`. */
const deleteAndAssign =
  (entries: object): Change =>
  (d) => {
    delete d.old;
    Object.assign(d.to, entries);
  };

describe("edit()", () => {
  const run = (text: string, change: Change, codec: "yaml" | "toml" = "yaml") => edited(codec, text, change);

  test.each<[string, string, Change, string]>([
    ["a switch unquoted in place of one", "a: on\nb: [Yes]\n", () => ({ a: "off", b: ["No"] }), "a: off\nb: [No]\n"],
    [
      "a switch quoted in place of a string",
      'a: "on"\nb: x\nc: off\n',
      (d) => void (d.a = d.b = "off"),
      'a: "off"\nb: "off"\nc: off\n',
    ],
    ["a merge key for a changed alias", `${base}b: *a\n`, (d) => void (d.b.num = 2), `${base}b:\n  <<: *a\n  num: 2\n`],
    [
      "a merge key between brackets",
      `${base}b: [*a]\n`,
      (d) => void (d.b[0].flag = "on"),
      `${base}b: [{ <<: *a, flag: on }]\n`,
    ],
    [
      "the text of an alias that loses a key",
      `${base}b: *a\n`,
      (d) => void delete d.b.num,
      `${base}b:\n  flag: off\n  mode: 0640\n`,
    ],
    [
      "the text of an aliased list",
      "a: &a [off]\nb: *a\n",
      (d) => void d.b.push(1),
      "a: &a [off]\nb:\n  - off\n  - 1\n",
    ],
    ["the floats of a copied list", "a: [1.0]\n", (d) => void (d.b = [...d.a, 2]), "a: [1.0]\nb:\n  - 1.0\n  - 2\n"],
    ["the text of a renamed scalar", "a: 0640\n", rename, "b: 0640\n"],
    [
      "the text of a renamed map",
      "a:\n  t: !env T\n  v: 1.10\n  d: 2024-05-01\n",
      rename,
      "b:\n  t: !env T\n  v: 1.10\n  d: 2024-05-01\n",
    ],
    [
      "the text of a changed copy",
      base,
      (d) => void (d.b = { ...d.a, num: 2 }),
      `${base}b:\n  num: 2\n  flag: off\n  mode: 0640\n`,
    ],
    ["the text of swapped scalars", "a: !env A\nb: x\n", (d) => ({ a: d.b, b: d.a }), "a: x\nb: !env A\n"],
    ["the text of items between brackets", "[!env A, 1.10, off]\n", (d) => d.toReversed(), "[off, 1.10, !env A]\n"],
    ["a number that equals an untouched one as usual", "a: 0640\n", (d) => void (d.b = 640), "a: 0640\nb: 640\n"],
    [
      "the tag of a replaced string",
      "a: !env A\nb: !env &b B\nc: !env |\n  C\n",
      () => ({ a: "X", b: "Y1", c: "Z" }),
      "a: !env X\nb: !env &b Y1\nc: !env Z\n",
    ],
    [
      "copied keys as they were",
      'a:\n  404: x\n  "500": z\n  1.10: w\n',
      rename,
      'b:\n  404: x\n  "500": z\n  1.10: w\n',
    ],
    [
      "a merged key as it was",
      "a: &a {404: x}\nb:\n  <<: *a\n",
      (d) => void (d.b[404] = "z"),
      "a: &a {404: x}\nb:\n  <<: *a\n  404: z\n",
    ],
    [
      "a new integer key like its siblings",
      'a: {1: x}\nb: {"1": x}\n',
      (d) => void (d.a[2] = d.b[2] = "z"),
      'a: {1: x, 2: z}\nb: {"1": x, "2": z}\n',
    ],
    [
      "a boolean that equals a deleted one as usual",
      "old: True\nto: {a: false}\n",
      deleteAndAssign({ a: true }),
      "to: {a: true}\n",
    ],
    [
      "a switch that equals a deleted one in place of one",
      "old: off\nto: {a: on}\n",
      deleteAndAssign({ a: "off" }),
      "to: {a: off}\n",
    ],
    [
      "the text of a scalar that moves with its key",
      "old: 0600\nto: {a: 1}\n",
      deleteAndAssign({ old: 600 }),
      "to: {a: 1, old: 0600}\n",
    ],
    [
      "the tag of a string that is replaced in an item",
      users,
      (d) => void (d[1].pw = "C"),
      users.replace("!env A", "!env C"),
    ],
    ["the tag of a replaced item", "[!env A, b]\n", (d) => void (d[0] = "C"), "[!env C, b]\n"],
    [
      "a new item without the tags of its siblings",
      users,
      (d) => void d.push({ name: "z", pw: "x" }),
      `${users}- name: z\n  pw: x\n`,
    ],
    [
      "the tag and the switch of a renamed and changed map",
      `a:\n${account}`,
      (d) => ({ b: { ...d.a, pw: "B", tls: "off" } }),
      `b:\n${changedAccount}`,
    ],
    [
      "the tag of a string that changes deep in a renamed map",
      "a:\n  id: 1\n  db:\n    pw: !env A\n",
      (d) => ({ b: { ...d.a, db: { pw: "B" } } }),
      "b:\n  id: 1\n  db:\n    pw: !env B\n",
    ],
    [
      "the tag of a moved and changed item",
      users,
      (d) => [{ ...d[1], pw: "C" }, d[0]],
      "- name: a\n  pw: !env C\n- name: b\n  pw: !env B\n",
    ],
    [
      "the text of entries that are copied into a map",
      "a: {v: 1.10, e: off}\nb: {x: 1}\n",
      (d) => void Object.assign(d.b, d.a),
      "a: {v: 1.10, e: off}\nb: {x: 1, v: 1.10, e: off}\n",
    ],
    [
      "the keys of a copy over an empty map",
      "a:\n  404: x\nb: {}\n",
      (d) => void (d.b = { ...d.a }),
      "a:\n  404: x\nb:\n  404: x\n",
    ],
    ["an emptied map as YAML", "a: 1\n", () => ({}), "---\n{}\n"],
    ["an emptied list as YAML", "# ids\r\n- 1\r\n", () => [], "# ids\r\n---\r\n[]\r\n"],
    ["one document start", "---\na: 1\n", () => ({}), "---\n{}\n"],
    ["a block after an emptied map", "---\n{}\n", () => ({ a: 1 }), "---\na: 1\n"],
  ])("writes %s", async (_, before, change, after) => {
    expect(await run(before, change)).toBe(after);
  });

  test.each<[string, Change, string]>([
    ["a: 1.2.3\nb: 1.3.0\n", (d) => ({ a: d.b, b: "1.4.0" }), "a: 1.3.0\nb: 1.4.0\n"],
    ["a: 5s\nb: 10s\n", () => ({ a: "10s", b: "30s" }), "a: 10s\nb: 30s\n"],
    ["a: 1.0\nb: 3\n", () => ({ a: 0.5, b: 1 }), "a: 0.5\nb: 1\n"],
    ["a: 1.0\nb: 3\n", () => ({ a: 3, b: 1 }), "a: 3\nb: 1\n"],
    ["a: 1.0\n", () => ({ a: 0.5, b: 1 }), "a: 0.5\nb: 1\n"],
    ["a: 1.0\n", () => ({ b: 1 }), "b: 1\n"],
    ["a: 1.10\n", () => ({ a: 2, b: 1.1 }), "a: 2\nb: 1.1\n"],
    ["a: [1.0]\nb: [2, 3]\n", () => ({ b: [2, 3, 1] }), "b: [2, 3, 1]\n"],
    ["old: 0600\nto: {a: 30}\n", deleteAndAssign({ a: 600 }), "to: {a: 600}\n"],
    ["old: off\nto: {a: info}\n", deleteAndAssign({ a: "off" }), 'to: {a: "off"}\n'],
    ["old: {w: 1.0}\nto: {a: b}\n", deleteAndAssign({ c: 1 }), "to: {a: b, c: 1}\n"],
    ["a: [1.0, 0.5]\n", (d) => void (d.b = [1]), "a: [1.0, 0.5]\nb:\n  - 1\n"],
    ["a: {w: 1.0}\nb: {w: 1}\n", (d) => void (d.c = { w: 1 }), "a: {w: 1.0}\nb: {w: 1}\nc:\n  w: 1\n"],
  ])("writes a new value in its usual form if %j has an equal one (%#)", async (before, change, after) => {
    expect(await run(before, change)).toBe(after);
  });

  test.each<[string, Change, string]>([
    ["a = 1.0\nb = 3\n", () => ({ a: 0.5, b: 1 }), "a = 0.5\nb = 1\n"],
    ["a = 1.0\nb = 3\n", () => ({ a: 3, b: 1 }), "a = 3.0\nb = 1\n"],
    ["a = 1.0\n", () => ({ b: 1 }), "b = 1\n"],
  ])("writes a new integer as an integer if the TOML %j has an equal float (%#)", async (before, change, after) => {
    expect(await run(before, change, "toml")).toBe(after);
  });

  test("keeps the floats and microseconds of a renamed TOML table", async () => {
    expect(await run("[a]\nr = 1.0\nat = 2024-05-01T07:30:00.123456Z\n", rename, "toml")).toContain(
      "b = { r = 1.0, at = 2024-05-01T07:30:00.123456Z }",
    );
  });

  test.each<[string, string, Change]>([
    ["a number in place of a tagged string", "a: !env A\n", (d) => void (d.a = 5)],
    ["a map in place of a tagged string", "a: !env A\n", (d) => void (d.a = { b: 1 })],
    ["a string that equals a deleted tagged one", "old: !env admin\nrole: viewer\n", () => ({ role: "admin" })],
    ["another item in place of one with a tag", users, (d) => [d[0], { name: "z", pw: "literal" }]],
    ["other items in place of a tagged one", "[!env A, b]\n", () => ["x", "z"]],
    ["a copy of a string over one with another tag", "a: !env A\nb: !file /x\n", (d) => void (d.a = d.b)],
    ["a copy of a map that changes a tagged string", `a:\n${account}`, (d) => void (d.b = { ...d.a, pw: "B" })],
    ["a renamed map whose only string had a tag", "a: {pw: !env A}\n", () => ({ b: { pw: "B" } })],
    ["a renamed list that has a tag", "a: !join [[x], [z]]\n", rename],
    ["a string that may be a copy of a tagged one", "a: !env A\n", (d) => void (d.b = d.a)],
  ])("rejects %s, and names set()", async (_, before, change) => {
    await expect(run(before, change)).rejects.toMatchObject({
      code: "CONFIG_INVALID",
      message: expect.stringContaining("set()"),
    });
  });
});

test("the YAML codec encodes an empty map as YAML", async () => {
  expect(Buffer.from(await (await codecNamed("yaml")).encode({})).toString()).toBe("---\n{}\n");
});

test.each([
  ["1.1: a\n1.10: b\n007: c\nnull: d\nTrue: e\n", { "1.1": "a", "1.10": "b", "007": "c", null: "d", True: "e" }],
  ["1234567890123456789: a\n", { "1234567890123456789": "a" }],
  ["a: &a {0x10: x}\nb: {<<: *a}\n", { a: { "0x10": "x" }, b: { "0x10": "x" } }],
  ["&k 1.10: a\nb: *k\n", { "1.10": "a", b: 1.1 }],
  ['404: a\n"404": b\n', { 404: "b" }],
])("the YAML codec reads the keys of %j as written", async (text, value) => {
  expect((await codecNamed("yaml")).decode(Buffer.from(text))).toEqual(value);
});
