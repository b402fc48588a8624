import { inspect } from "node:util";
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { rejection } from "../../../../test/support/fake/turns.ts";
import { InvalidArgumentError } from "../../src/errors/client-errors.ts";
import { znodePath } from "../../src/index.ts";
import { validatePath } from "../../src/znode/path.ts";

describe("znodePath", () => {
  // Processes of different versions must lock the same znode, so these encodings never change.
  it.each([
    ["4711", "4711"],
    ["a/../b", "a%2F..%2Fb"],
    ["/", "%2F"],
    ["", "%"],
    [".", "%2E"],
    ["..", "%2E%2E"],
    ["...", "..."],
    ["%", "%25"],
    ["%2E", "%252E"],
    ["\u0000", "%00"],
    ["🦓", "%F0%9F%A6%93"],
    ["\udd93🦓\ud83e", "%uDD93%F0%9F%A6%93%uD83E"],
    ["%uD83E", "%25uD83E"],
    ["zookeeper", "zookeeper"],
    [-1.5, "-1.5"],
    [-0, "0"],
    [1e21, "1e%2B21"],
    [Number.NaN, "NaN"],
    [2n ** 64n, "18446744073709551616"],
  ])("encodes key %# as a valid component", (key, component) => {
    expect(znodePath`/locks/${key}`).toBe(`/locks/${component}`);
    expect(znodePath`/locks/${key}/a`).toBe(`/locks/${component}/a`);
  });

  it("escapes a component only if the whole component is invalid", () => {
    expect([znodePath`/a-${""}`, znodePath`/a-${".."}`, znodePath`/${"."}a`]).toEqual(["/a-", "/a-..", "/.a"]);
    expect([znodePath`/.${""}`, znodePath`/.${"."}`, znodePath`/${"."}./a`]).toEqual(["/%2E", "/%2E%2E", "/%2E%2E/a"]);
    expect([znodePath`/${""}${""}`, znodePath`/${"."}${"."}`, znodePath`/${""}${"a"}`]).toEqual([
      "/%",
      "/%2E%2E",
      "/a",
    ]);
  });

  it("encodes a key in the same way after a base path as inside the template", () => {
    expect(`/locks${znodePath`/${"zookeeper"}`}`).toBe(znodePath`/locks/${"zookeeper"}`);
  });

  it("does not change the template's own components", () => {
    expect(znodePath`/zookeeper/a b/${1}/`).toBe("/zookeeper/a b/1/");
    expect(znodePath`/`).toBe("/");
  });

  it.each([[undefined], [null], [true], [Symbol("a")], [["a"]], [{ toString: () => "a" }], [() => "a"]])(
    "throws INVALID_ARGUMENT for value %#, which is not a string, a number or a bigint",
    (value) => {
      expect(() => znodePath`/locks/${value as never}`).toThrow(expect.objectContaining({ code: "INVALID_ARGUMENT" }));
    },
  );

  it.each([["/locks/a"], ["/"], [undefined], [[]], [[undefined]]])("throws if it is called with %j", (argument) => {
    expect(() => znodePath(argument as never)).toThrow("must be the tag of a valid template literal");
  });

  it("is named by the error for an invalid path", () => {
    expect(() => validatePath("/locks/🦓")).toThrow("znodePath");
  });
});

it("validatePath() throws an error that a logger prints as a plain InvalidArgumentError", async () => {
  const error = await rejection(Promise.resolve("/a/").then(validatePath));
  const plain = Object.assign(new InvalidArgumentError(error.message, { path: "/a/" }), { stack: error.stack });
  expect([error.constructor.name, inspect(error)]).toEqual(["InvalidArgumentError", inspect(plain)]);
});

const pieces = ["", ".", "/", "%", "2E", "%2E", "u", "D800", "zookeeper", "\0", "\ud800", "\udc00", "\uffff"];
const key = fc.oneof(
  fc.array(fc.constantFrom(...pieces), { maxLength: 3 }).map((parts) => parts.join("")),
  fc.string({ unit: "binary", maxLength: 4 }),
);
type Tag = (template: TemplateStringsArray, ...values: string[]) => string;
const encoded: Tag = (template, ...values) => String.raw(template, ...values.map(encodeURIComponent));

it.each<[string, (tag: Tag, a: string, b: string) => string, (a: string, b: string) => unknown]>([
  ["/<a>", (tag, a) => tag`/${a}`, (a) => a],
  ["/x/.<a>/y", (tag, a) => tag`/x/.${a}/y`, (a) => a],
  ["/x/%<a>", (tag, a) => tag`/x/%${a}`, (a) => a],
  ["/<a>/<b>", (tag, a, b) => tag`/${a}/${b}`, (a, b) => [a, b]],
  ["/x/<a>:<b>", (tag, a, b) => tag`/x/${a}:${b}`, (a, b) => [a, b]],
  ["/x/<a><a>", (tag, a) => tag`/x/${a}${a}`, (a) => a],
])(
  "znodePath builds valid, distinct paths for %s, equal to valid ones of encodeURIComponent()",
  (shape, build, keys) => {
    const keysByPath = new Map<string, unknown>();
    const property = fc.property(key, key, (a, b) => {
      const path = build(znodePath, a, b);
      validatePath(path);
      expect(path.split("/")).toHaveLength(shape.split("/").length);
      expect(keysByPath.get(path) ?? keys(a, b)).toEqual(keys(a, b));
      keysByPath.set(path, keys(a, b));
      let plain: string;
      try {
        plain = build(encoded, a, b);
        validatePath(plain);
      } catch {
        return;
      }
      if (plain !== "/") expect(path).toBe(plain);
    });
    fc.assert(property, { seed: 1, numRuns: 2_000 });
  },
);
