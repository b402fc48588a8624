import { describe, expect, test } from "vitest";
import * as z from "zod";
import { failureOf, loggedText } from "../../../../test/support/failures.ts";
import type { Documents } from "../support/documents.ts";
import { type Change, edited, editedBytes } from "../support/edited.ts";

/** The case's name, the document, the change, and the expected document. */
type Case = readonly [about: string, before: string, change: Change, after: string];

const resize: Change = (draft) => void (draft.poolSize = 5);

const cases: Readonly<Record<Documents, readonly Case[]>> = {
  json: [
    [
      "numbers that JavaScript cannot represent",
      '{"id": 9007199254740993, "price": 1.10, "e": 1e400, "m": -0, "poolSize": 4}',
      resize,
      '{"id": 9007199254740993, "price": 1.10, "e": 1e400, "m": -0, "poolSize": 5}',
    ],
    ["tabs, CRLF and no final line break", '{\r\n\t"poolSize": 4\r\n}', resize, '{\r\n\t"poolSize": 5\r\n}'],
    ["a byte order mark", '\uFEFF{"poolSize":4}\n', resize, '\uFEFF{"poolSize":5}\n'],
    ["adding a key to a single-line object", '{"a":1}', resize, '{"a":1,"poolSize":5}'],
    ["adding a key to a multi-line object", '{\n  "a": 1\n}\n', resize, '{\n  "a": 1,\n  "poolSize": 5\n}\n'],
    [
      "adding a nested value to a multi-line object",
      '{\n\t"a": 1\n}',
      (d) => void (d.b = { c: [1] }),
      '{\n\t"a": 1,\n\t"b": {\n\t\t"c": [\n\t\t\t1\n\t\t]\n\t}\n}',
    ],
    ["adding a key to an empty object", "{ }\n", resize, '{"poolSize":5}\n'],
    ["removing the last key", '{"a": 1, "b": 2}', (d) => void delete d.b, '{"a": 1}'],
    ["removing the first key", '{\n  "a": 1,\n  "b": 2\n}', (d) => void delete d.a, '{\n  "b": 2\n}'],
    ["changing a duplicate key", '{"a":1.0,"b":2,"a":3}', (d) => void (d.a = 4), '{"a":1.0,"b":2,"a":4}'],
    ["removing a duplicate key", '{"a":1,"b":2,"a":3}', (d) => void delete d.a, '{"b":2}'],
    [
      "dotted and escaped keys",
      '{"a.b": 1, "\\u0061": {"b": 2.0}}',
      (d) => void (d["a.b"] = 3),
      '{"a.b": 3, "\\u0061": {"b": 2.0}}',
    ],
    ["prepending items", "[9007199254740993, 1.0]", (d) => void d.unshift(7, 8), "[7, 8, 9007199254740993, 1.0]"],
    [
      "removing and appending items",
      "[1.0, 2.0, 3.0, 4.0]",
      (d) => void (d.splice(1, 1), d.push(5)),
      "[1.0, 3.0, 4.0, 5]",
    ],
    [
      "changing an item after a removed one",
      '[{"n":1,"f":1.0},{"n":2,"f":2.0}]',
      (d) => void (d.shift(), (d[0].n = 3)),
      '[{"n":3,"f":2.0}]',
    ],
    ["null as the document", "null\n", () => ({ a: 1 }), '{"a":1}\n'],
    ["a scalar as the document", " 5\n", () => 6, " 6\n"],
    ["__proto__ as a key", '{"__proto__": 1.0, "a": 1}', (d) => void (d.a = 2), '{"__proto__": 1.0, "a": 2}'],
    ["a date", '{"a": 1.0, "at": 0}', (d) => void (d.at = new Date(0)), '{"a": 1.0, "at": "1970-01-01T00:00:00.000Z"}'],
    [
      "replacing a number that JavaScript cannot represent",
      '{"id": 9007199254740993}',
      (d) => void (d.id = 5),
      '{"id": 5}',
    ],
    ["replacing an object with a list", '{"a": {"x": 1}, "b": 1.0}', (d) => void (d.a = [1]), '{"a": [1], "b": 1.0}'],
    ["copying an exact number with an exponent", '{"a": 0.5e1}', (d) => void (d.b = d.a), '{"a": 0.5e1, "b": 5}'],
    [
      "a long integer that the callback has rounded",
      '{"id": 9007199254740993, "n": 1}',
      (d) => ({ id: Number(d.id), n: 2 }),
      '{"id": 9007199254740993, "n": 2}',
    ],
    ["appending to single-line items", '[\n  {"a":1}\n]', (d) => void d.push({ a: 2 }), '[\n  {"a":1},\n  {"a":2}\n]'],
    ["changing a nested list next to a removed item", "[[1.0], 5]", (d) => void (d.pop(), d[0].push(2)), "[[1.0,2]]"],
    ["removing the last of two equal items", "[1.0, 1.00]", (d) => void d.pop(), "[1.0]"],
    [
      "changing an item before a removed one",
      '[{"n":1.0,"k":1},{"n":2.0,"k":1},{"n":3.0,"k":1}]',
      (d) => void (d.splice(1, 1), (d[0].k = 2)),
      '[{"n":1.0,"k":2},{"n":3.0,"k":1}]',
    ],
  ],
  yaml: [
    [
      "comments, quotes and number formats",
      '# owner: team-a\nid: 9007199254740993\nzip: 01234\nmode: 0o755\nver: 1.10\npoolSize:  4 # per host\ncountry: NO\nold: "yes"\n',
      resize,
      '# owner: team-a\nid: 9007199254740993\nzip: 01234\nmode: 0o755\nver: 1.10\npoolSize:  5 # per host\ncountry: NO\nold: "yes"\n',
    ],
    [
      "the quote style of changed strings",
      "a: 'x'\nb: \"y\"\n",
      (d) => void ((d.a = "it's"), (d.b = "no")),
      "a: 'it''s'\nb: \"no\"\n",
    ],
    ["a string that YAML 1.1 reads as false", "a: x\n", (d) => void (d.a = "no"), 'a: "no"\n'],
    [
      "adding an indented key above a comment",
      "a:\n    b: 1\n# end\n",
      (d) => void (d.a.c = { d: 1 }),
      "a:\n    b: 1\n    c:\n        d: 1\n# end\n",
    ],
    [
      "removing the entry on the line of the dash",
      "- a: 1\n  b: 2\n- a: 3\n",
      (d) => void delete d[0].a,
      "- b: 2\n- a: 3\n",
    ],
    [
      "inserting an item between commented ones",
      "l:\n- 1 # one\n- 3 # three\n",
      (d) => void d.l.splice(1, 0, 2),
      "l:\n- 1 # one\n- 2\n- 3 # three\n",
    ],
    ["removing all items", "l:\n  - 1\nb: 1\n", (d) => void (d.l = []), "l: []\nb: 1\n"],
    ["a block scalar", "a: |\n  one\n  two\nb: 1\n", (d) => void (d.a = "one\n2\n"), "a: |\n  one\n  2\nb: 1\n"],
    ["setting a missing value", "a: # why\nb: 1\n", (d) => void (d.a = 5), "a: 5 # why\nb: 1\n"],
    ["a document with only comments", "# nothing yet\n", () => ({ a: 1 }), "# nothing yet\na: 1\n"],
    [
      "changing an alias but not its anchor",
      "a: &a\n  x: 1\nb: *a\n",
      (d) => void (d.b.x = 2),
      "a: &a\n  x: 1\nb:\n  <<: *a\n  x: 2\n",
    ],
    [
      "changing an anchor and its alias together",
      "a: &a\n  x: 1\nb: *a\n",
      (d) => void (d.a.x = d.b.x = 2),
      "a: &a\n  x: 2\nb: *a\n",
    ],
    [
      "overriding a merged key",
      "a: &a {x: 1}\nb:\n  <<: *a\n",
      (d) => void (d.b.x = 2),
      "a: &a {x: 1}\nb:\n  <<: *a\n  x: 2\n",
    ],
    [
      "a copied bigint",
      "id: 1\nmax: 9007199254740993\n",
      (d) => void (d.id = d.max),
      "id: 9007199254740993\nmax: 9007199254740993\n",
    ],
    ["a tagged value", "a: !!str 5\n", (d) => void (d.a = 5), "a: 5\n"],
    ["replacing a map whose last line has a comment", "a:\n  b: 1 # about b\n", (d) => void (d.a = 5), "a: 5\n"],
    ["replacing an item with a nested comment", "- a:\n    # c\n    x: 1\n  b: 2\n", () => [{ c: 3 }], "- c: 3\n"],
    ["prepending to a list on the line of a dash", "- - a\n", (d) => void d[0].unshift("b"), "- - b\n  - a\n"],
    [
      "moving a number and a string with the same digits",
      '- 1 # number\n- "1" # string\n- a\n- b\n- c\n',
      (d) => [...d.slice(2), d[1], d[0]],
      '- a\n- b\n- c\n- "1" # string\n- 1 # number\n',
    ],
  ],
  toml: [
    [
      "local dates, local times and number formats",
      "# c\nratio = 1.0\nday = 2024-01-02\nat = 07:30:00\nlocal = 2024-01-02T07:30:00\noff = 2024-01-02 07:30:00+02:00\nf = 5e3\nhex = 0xff\npoolSize = 4 # c\n",
      resize,
      "# c\nratio = 1.0\nday = 2024-01-02\nat = 07:30:00\nlocal = 2024-01-02T07:30:00\noff = 2024-01-02 07:30:00+02:00\nf = 5e3\nhex = 0xff\npoolSize = 5 # c\n",
    ],
    [
      "the types of changed numbers and dates",
      "ratio = 1.0\nday = 2024-01-02\nat = 07:30:00\nlocal = 2024-01-02T07:30:00\n",
      (d) => {
        d.ratio = 2;
        d.day = new Date("2025-03-04");
        d.at = new Date("0000-01-01T08:00:00Z");
        d.local = new Date("2025-03-04T08:00:00Z");
      },
      "ratio = 2.0\nday = 2025-03-04\nat = 08:00:00\nlocal = 2025-03-04T08:00:00\n",
    ],
    ["adding a key before the tables", "# about a\n[a]\nx = 1\n", resize, "poolSize = 5\n\n# about a\n[a]\nx = 1\n"],
    [
      "adding keys to tables",
      "[a]\nx=1\n\n[a.b]\ny = 1",
      (d) => void ((d.a.z = "z"), (d.a.b.z = [1])),
      '[a]\nx=1\nz="z"\n\n[a.b]\ny = 1\nz = [1]',
    ],
    [
      "adding keys to a table without a header",
      "[a.b]\ny = 1\n",
      (d) => void ((d.a.x = 1), (d.a.z = 2)),
      "[a.b]\ny = 1\n\n[a]\nx = 1\nz = 2\n",
    ],
    [
      "dotted keys",
      'a.b = 1\na."c.d" = 2\n',
      (d) => void ((d.a["c.d"] = 3), (d.a.e = 4)),
      'a.b = 1\na."c.d" = 3\na.e = 4\n',
    ],
    ["removing a table", "x = 1\n\n[a]\ny = 1\n\n[a.b]\nz = 1\n\n[c]\n", (d) => void delete d.a, "x = 1\n\n[c]\n"],
    [
      "an array of tables",
      "[[t]]\nn = 1.0\n\n[[t]]\nn = 2.0\n",
      (d) => void (d.t.shift(), d.t.push({ n: 3 })),
      "[[t]]\nn = 2.0\n\n[[t]]\nn = 3\n",
    ],
    [
      "appending to an array with comments",
      "l = [\n  1, # one\n  2, # two\n]\n",
      (d) => void d.l.push(3),
      "l = [\n  1, # one\n  2, # two\n  3,\n]\n",
    ],
    ["an inline table", "a = { x = 1.0, y = 2 }\n", (d) => void (d.a.y = 3), "a = { x = 1.0, y = 3 }\n"],
    ["replacing dotted keys with a scalar", "a.x = 1\nb = 2\na.y = 3\n", (d) => void (d.a = 5), "b = 2\na = 5\n"],
    ["replacing a table with a scalar", "n = 1\n[b]\n[a]\nx = 1\n", (d) => void (d.a = 5), "n = 1\na = 5\n[b]\n"],
    ["appending to an empty array with a comment", "l = [ # c\n]\n", (d) => void d.l.push(1), "l = [1 # c\n]\n"],
  ],
  properties: [
    [
      "escapes that Java needs",
      "#Mon Jan 01 00:00:00 UTC 2024\ncity=Z\\u00fcrich\nurl=jdbc\\:x\nlead=\\ x\npoolSize=4\n",
      resize,
      "#Mon Jan 01 00:00:00 UTC 2024\ncity=Z\\u00fcrich\nurl=jdbc\\:x\nlead=\\ x\npoolSize=5\n",
    ],
    [
      "escaping new values unless the old value was unescaped",
      "a=x\nb=ü\n",
      (d) => void ((d.a = "ß"), (d.b = "ß")),
      "a=\\u00df\nb=ß\n",
    ],
    ["continued lines", "a = 1, \\\n    2\nb = 3, \\\n    4\n", (d) => void (d.b = "5"), "a = 1, \\\n    2\nb = 5\n"],
    ["changing a duplicate key", "a=1\nb=2\na=3\n", (d) => void (d.a = "4"), "a=1\nb=2\na=4\n"],
    ["removing a duplicate key", "a=1\nb=2\na=3\n", (d) => void delete d.a, "b=2\n"],
    ["a key without a value", "a\nb: 1\n", (d) => void ((d.a = "x"), (d.c = true)), "a = x\nb: 1\nc: true\n"],
  ],
};

describe.each(Object.keys(cases) as Documents[])("edit() preserves the rest of a %s document:", (codec) => {
  test.each(cases[codec])("%s", async (_, before, change, after) => {
    expect(await edited(codec, before, change)).toBe(after);
  });

  test("writes nothing if the callback changes nothing", async () => {
    for (const [, before] of cases[codec]) expect(await edited(codec, before, () => {})).toBeUndefined();
  });
});

test.each<[about: string, Documents, before: string, Change, location: string]>([
  [
    "a number computed from an inexact one",
    "json",
    '{"a": {"id": 9007199254740993.0}}',
    (d) => void (d.a.id += 4),
    "a.id",
  ],
  [
    "an inexact number moved to another key",
    "json",
    '{"id": 9007199254740993.0}',
    ({ id }) => ({ other: id }),
    "other",
  ],
  ["a fraction with an exponent moved in a list", "json", "[0.12345678901234567890e-1, 1]", (d) => d.toReversed(), "1"],
  ["a high-precision fraction moved in a list", "json", "[0.12345678901234567890, 1]", (d) => d.toReversed(), "1"],
  [
    "removing one of two numbers that are equal in JavaScript",
    "json",
    '{"l": [9007199254740993.0, 9007199254740992]}',
    (d) => void d.l.pop(),
    "l",
  ],
  ["NaN", "json", '{"a": {"n": 1}}', (d) => void (d.a.n = Number.NaN), "a.n"],
  ["changing an anchor but not its alias", "yaml", "a: &a\n  x: 1\nb: *a\n", (d) => void (d.a.x = 2), "b.x"],
  ["changing a merged value but not its copy", "yaml", "a: &a {x: 1}\nb:\n  <<: *a\n", (d) => void (d.a.x = 2), "b.x"],
  ["removing a merged key", "yaml", "a: &a {x: 1}\nb:\n  <<: *a\n  y: 1\n", (d) => void delete d.b.x, "b.x"],
  ["null", "toml", "a = 1\n", (d) => void (d.a = null), "a"],
  [
    "a time on a date-only value",
    "toml",
    "a = 2024-01-02\n",
    (d) => void (d.a = new Date("2024-01-02T03:04:05Z")),
    "a",
  ],
  ["an object", "properties", "a=1\n", (d) => void (d.a = { b: 1 }), "a"],
])(
  "edit() rejects an edit that it cannot make in place, and names the key: %s",
  async (_, codec, before, change, location) => {
    const error = await failureOf(() => edited(codec, before, change));
    expect(error).toMatchObject({ code: "CONFIG_INVALID", reason: "unencodable" });
    expect((error as unknown as { issues: { path: PropertyKey[] }[] }).issues[0]?.path.join(".")).toBe(location);
    expect(loggedText(error)).not.toContain("900719925474099");
  },
);

describe("edit() with a schema that transforms the document", () => {
  const schema = z.object({
    timeout: z.string().transform((text) => Number.parseInt(text, 10)),
    n: z.number(),
    flags: z.array(z.string()).default([]),
  });
  const document = '{"timeout": "30s", "n": 1.0, "unknown": 1.10}';

  test("keeps the stored form of unchanged values", async () => {
    const result = await edited("json", document, (d) => void (d.n = 2), schema);
    expect(result).toBe('{"timeout": "30s", "n": 2, "unknown": 1.10}');
  });

  test("writes a schema default that the callback copies from current", async () => {
    const result = await edited("json", document, (d, current) => void (d.flags = [...current.flags, "x"]), schema);
    expect(result).toBe('{"timeout": "30s", "n": 1.0, "unknown": 1.10, "flags": ["x"]}');
  });

  test("writes the stored form of a converted key, and rejects its parsed form", async () => {
    const result = await edited("json", document, (d) => ({ ...d, timeout: "5s" }), schema);
    expect(result).toBe(document.replace("30s", "5s"));
    const editing = edited("json", document, (d) => ({ ...d, timeout: 5 }), schema);
    await expect(editing).rejects.toMatchObject({ reason: "schema", issues: [{ path: ["timeout"] }] });
  });
});

test("edit() keeps a UTF-16 document in UTF-16", async () => {
  const text = '\uFEFF{"ü": 1.0, "poolSize": 4}';
  const changed = Buffer.from(text.replace("4", "5"), "utf16le");
  expect(await editedBytes("json", Buffer.from(text, "utf16le"), resize)).toEqual(changed);
  expect(await editedBytes("json", Buffer.from(text, "utf16le").swap16(), resize)).toEqual(changed.swap16());
});
