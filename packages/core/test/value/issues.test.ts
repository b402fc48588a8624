import { type } from "arktype";
import * as v from "valibot";
import { describe, expect, test } from "vitest";
import * as z from "zod";
import { builtInCodecs } from "../../src/value/codecs.ts";
import { Format } from "../../src/value/format.ts";
import { formatIssue, loggedIssues, safeIssues, type ValueIssue } from "../../src/value/issues.ts";

const { json } = builtInCodecs;

const schemas = {
  zod: z.object({ port: z.number(), mode: z.enum(["fast", "safe"]), pin: z.number().max(10) }),
  valibot: v.object({ port: v.number(), mode: v.picklist(["fast", "safe"]), pin: v.pipe(v.number(), v.maxValue(10)) }),
  arktype: type({ port: "number", mode: "'fast'|'safe'", pin: "number<=10" }),
};

describe.each(Object.entries(schemas))("validation issues from %s", (_, schema) => {
  async function issuesOf(value: unknown): Promise<readonly ValueIssue[]> {
    const result = await new Format<unknown>(json, schema).read(Buffer.from(JSON.stringify(value)));
    expect(result.kind).toBe("invalid");
    return result.kind === "invalid" ? result.issues : [];
  }

  test("include the path but never the value", async () => {
    const issues = await issuesOf({ port: 'hunter2"x', mode: "s3cr3t", pin: 734 });
    expect(issues.map(({ path }) => path.join(".")).sort()).toEqual(["mode", "pin", "port"]);
    const shown = `${JSON.stringify(issues)} ${issues.map(formatIssue).join("; ")}`;
    for (const secret of ["hunter2", "s3cr3t", "734"]) expect(shown).not.toContain(secret);
  });

  test("keep the schema's message if it does not quote the value", async () => {
    const [issue] = await issuesOf({ mode: "fast", pin: 1 });
    expect(issue?.path).toEqual(["port"]);
    expect(issue?.message).not.toContain("withheld");
    expect(issue?.message.length).toBeGreaterThan(0);
  });

  test.each(["monitoring", "archived", "production", "a number", "string", "must be missing", 10])(
    "keep their messages if another key has the value %o",
    async (note) => {
      for (const value of [{ port: true, mode: "fast", pin: 1 }, { pin: 1 }])
        expect(await issuesOf({ ...value, note })).toEqual(await issuesOf(value));
    },
  );

  test("keep the same messages if the value also has an empty string", async () => {
    expect(await issuesOf({ pin: 1, note: "" })).toEqual(await issuesOf({ pin: 1 }));
  });
});

test.each([
  ["quoted", "is hunter2", { a: "hunter2" }],
  ["in part", "starts with hunt…", { a: "hunter2" }],
  ["escaped", String.raw`is "hun\"ter2"`, { a: 'hun"ter2' }],
  ["short", "is 42, which is too much", { a: 42 }],
  ["short, before a full stop", "is ab.", { a: "ab" }],
  ["short, with a full stop", "is ab. or more", { a: "ab." }],
  ["negative", "is -4.5", { a: -4.5 }],
  ["nested", "is hunter2", { a: [{ b: new Map([["c", "hunter2"]]) }] }],
  ["a date", "is 2026-01-02T03:04:05.000Z", { a: new Date("2026-01-02T03:04:05Z") }],
])("safeIssues() withholds a message that quotes a value: %s", (_, message, value) => {
  const [issue] = safeIssues([{ message, path: ["a", { key: "b" }] }], value);
  expect(issue).toEqual({ message: expect.stringContaining("withheld"), path: ["a", "b"] });
});

const quoting = z.string().refine(() => false, { error: ({ input }) => `${String(input)} is weak` });
const quotingAll = z.any().refine(() => false, { error: ({ input }) => `${JSON.stringify(input)} is weak` });
const renamed = (read: (text: string) => string): z.ZodType =>
  z.preprocess(({ old }: { old: string }) => ({ password: read(old) }), z.object({ password: quoting }));
const moveInPlace = (value: { old?: string }): object => {
  Object.assign(value, { password: value.old });
  delete value.old;
  return value;
};

test.each<[string, z.ZodType, unknown, string]>([
  ["the root", quotingAll, { db: { password: "hunter2" } }, "hunter2"],
  ["an object", z.object({ db: quotingAll }), { db: { password: "hunter2" } }, "hunter2"],
  ["a renamed key", renamed(String), { old: "hunter2" }, "hunter2"],
  ["a renamed key with a short value", renamed(String), { old: "a!7" }, "a!7"],
  ["a key from a URL", renamed((url) => new URL(url).password), { old: "pg://app:hunter2@db" }, "hunter2"],
  [
    "a key that the schema moves",
    z.preprocess(moveInPlace, z.object({ password: quoting })),
    { old: "hunter2" },
    "hunter2",
  ],
  [
    "a key inside a string",
    z.preprocess((text: string) => ({ a: text.slice(2) }), z.object({ a: quoting })),
    "xxhunter2",
    "hunter2",
  ],
])("validate() withholds a message that quotes a value, for an issue at %s", async (_, schema, value, secret) => {
  const shown = JSON.stringify(await new Format<unknown>(json, schema).validate(value));
  expect(shown).toContain("withheld");
  expect(shown).not.toContain(secret);
});

test("safeIssues() withholds only the message of the key whose value it quotes", () => {
  const issues = ["a", "b"].map((key) => ({ message: "expected a string", path: [key] }));
  const messages = safeIssues(issues, { a: "spring", b: 5 }).map(({ message }) => message);
  expect(messages).toEqual([expect.stringContaining("withheld"), "expected a string"]);
});

test("safeIssues() keeps the message for a circular value", () => {
  const value: Record<string, unknown> = { a: "hunter2" };
  value["self"] = value;
  expect(safeIssues([{ message: "is missing" }], value)).toEqual([{ message: "is missing", path: [] }]);
});

test("read() reports the value as invalid if the schema throws", async () => {
  const validate = (): never => {
    throw new Error("hunter2");
  };
  const schema = { "~standard": { version: 1, vendor: "x", validate } } as const;
  const expected = { kind: "invalid", reason: "schema", issues: [{ message: "the schema threw an error", path: [] }] };
  expect(await new Format(json, schema).read(Buffer.from("1"))).toEqual(expected);
  const later = { "~standard": { version: 1, vendor: "x", validate: async () => validate() } } as const;
  expect(await new Format(json, later).read(Buffer.from("1"))).toEqual(expected);
});

test.each([
  ["zod", z.strictObject({})],
  ["valibot", v.strictObject({})],
  ["arktype", type({ "+": "reject" })],
])("the issue of a strict %s schema names an unknown key that resembles a value", async (_, schema) => {
  const result = await new Format<unknown>(json, schema).validate({ hostt: "localhost" });
  const shown = result.kind === "invalid" ? result.issues.map(formatIssue).join() : "";
  expect(shown).toContain("hostt");
  expect(shown).not.toContain("localhost");
});

test("safeIssues() says that a withheld message may quote the value", () => {
  expect(safeIssues([{ message: "must be >0" }], 0)[0]?.message).toContain("may quote");
});

const decoded = (text: string): string => Buffer.from(text, "base64").toString();

test.each([
  ["valibot, after base64", v.pipe(v.string(), v.transform(decoded), v.email()), "aHVudGVyMg==", "hunter2"],
  ["arktype, after base64", type("string").pipe(decoded, type("string.email")), "aHVudGVyMg==", "hunter2"],
  [
    "zod, in upper case",
    z
      .string()
      .toUpperCase()
      .refine(() => false, { error: ({ input }) => `${String(input)}?` }),
    "hunter",
    "HUNTER",
  ],
  ["zod, short with punctuation", z.number({ error: ({ input }) => `got "${String(input)}"` }), "a!b", "a!b"],
])("validate() withholds a message that quotes the received value: %s", async (_, schema, value, secret) => {
  const result = await new Format<unknown>(json, schema).validate(value);
  expect(result.kind).toBe("invalid");
  expect(JSON.stringify(result)).not.toContain(secret);
});

test.each([
  ["valibot", v.pipe(v.string(), v.minLength(8))],
  ["arktype", type("string>=8")],
])("validate() keeps the message of %s that gives only a length", async (_, schema) => {
  expect(JSON.stringify(await new Format<unknown>(json, schema).validate("qqqqq"))).not.toContain("withheld");
});

test.each([
  ["a zod record", z.record(z.string(), z.object({ rate: z.number() }))],
  ["a valibot record", v.record(v.string(), v.object({ rate: v.number() }))],
  ["an arktype record", type({ "[string]": { rate: "number" } })],
  ["a strict zod object", z.strictObject({})],
  ["a strict valibot object", v.strictObject({})],
  ["a strict arktype object", type({ "+": "reject" })],
])("the issue of %s shows * for a key that looks generated", async (_, schema) => {
  const result = await new Format<unknown>(json, schema).validate({ tok_9f8e7d6c5b4a: { rate: null } });
  const issues = result.kind === "invalid" ? result.issues : [];
  expect(issues.map(formatIssue).join()).toContain("*");
  expect(issues.map(formatIssue).join() + JSON.stringify(loggedIssues(issues))).not.toContain("9f8e");
});

test.each(["s3Bucket", "oauth2ClientId", "maxConcurrentRequestsPerUpstreamHost", "eu-west-1"])(
  "formatIssue() names the ordinary key %s",
  (key) => expect(formatIssue({ path: [key, 0], message: "is missing" })).toBe(`${key}.0: is missing`),
);
