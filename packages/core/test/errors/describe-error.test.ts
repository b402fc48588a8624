import { runInNewContext } from "node:vm";
import { describe, expect, it } from "vitest";
import { describeError } from "../../src/errors/describe-error.ts";

const coded = (message: string, code: unknown): Error => Object.assign(new Error(message), { code });
const fail = (): never => {
  throw new Error("trap");
};

function circular<T extends object>(value: T, key: string): T {
  return Object.assign(value, { [key]: key === "errors" ? [value] : value });
}

function revoked(): object {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  return proxy;
}

function endless(): object {
  return Object.defineProperties({ message: "more" }, { cause: { get: endless }, errors: { get: () => [endless()] } });
}

describe("describeError()", () => {
  it.each<[string, () => unknown, string]>([
    ["a plain error", () => new TypeError("x"), "x"],
    ["an error without a message", () => new RangeError(), "RangeError"],
    ["a string", () => "no tenant", "no tenant"],
    ["undefined", () => undefined, "undefined"],
    ["a symbol", () => Symbol("odd"), "Symbol(odd)"],
    ["a code", () => ({ code: "23505", message: "duplicate key" }), "duplicate key (23505)"],
    ["an object", () => circular({ status: 429, ids: [1n, "a"] }, "self"), '{"status":429}'],
    ["an object without known fields", () => new Map(), "Map without a message"],
    ["a Response", () => new Response(null, { status: 503, statusText: "Busy" }), '{"status":503,"statusText":"Busy"}'],
    ["an array", () => [{ message: "a" }, new Error("b")], "Array without a message [a; b]"],
    ["causes", () => new Error("a", { cause: new Error("b", { cause: coded("c", "EC") }) }), "a: b: c (EC)"],
    ["a quoted cause", () => new Error("load: gone", { cause: new Error("gone") }), "load: gone"],
    ["an aggregate", () => new AggregateError([coded("EA ::1", "EA"), "b"]), "AggregateError [EA ::1; b]"],
    ["a suppressed error", () => ({ name: "SuppressedError", message: "m", error: 1, suppressed: 2 }), "m [1; 2]"],
    ["a circular cause", () => circular(new Error("a"), "cause"), "a"],
    ["a circular aggregate", () => circular(new Error("a"), "errors"), "a [circular]"],
    ["another realm's error", () => runInNewContext("new Error('', { cause: new Error('b') })"), "Error: b"],
    ["a throwing getter", () => Object.defineProperty(coded("", "EA"), "message", { get: fail }), "Error (EA)"],
    ["a revoked proxy", revoked, "a value that cannot be converted to a string"],
  ])("describes %s", (_, create, expected) => {
    expect(describeError(create(), 1000)).toBe(expected);
  });

  const response = { status: 503, config: { headers: { Authorization: "SECRET" } } };
  it.each<[string, unknown]>([
    ["an object", response],
    ["an object without a prototype", Object.assign(Object.create(null), response)],
    ["a known field that is an object", { name: response, code: response, status: response, message: response }],
    ["toJSON()", { toJSON: () => response }],
    ["toString()", new URL("https://example.org/?token=SECRET")],
    ["an array", [response, ["Authorization", "SECRET"], "SECRET"]],
    ["a function", () => "SECRET"],
    ["an error's message that is an object", Object.assign(new Error(), { message: response })],
  ])("omits the secret in %s, also in a cause or an aggregate", (_, value) => {
    for (const thrown of [value, new Error("a", { cause: { cause: value } }), new AggregateError([value])]) {
      expect(describeError(thrown, 1000)).not.toContain("SECRET");
    }
  });

  it("keeps the root cause and its code when it shortens a long chain", () => {
    let error = coded(`root ${"x".repeat(2_000_000)}`, "EROOT");
    for (let count = 0; count < 1000; count++) error = new Error(`wrapper ${"y".repeat(500)}`, { cause: error });
    for (const length of [64, 1000]) expect(describeError(error, length)).toMatch(/^wrapper .*: root x+… \(EROOT\)$/);
  });

  it("stays within maxLength and splits no surrogate pair", () => {
    const text = "😀".repeat(100);
    const values = [text, { text }, new AggregateError([text, text], text, { cause: coded(text, text) })];
    for (let length = 0; length < 130; length++) {
      for (const value of values) {
        expect(describeError(value, length).length).toBeLessThanOrEqual(length);
        expect(describeError(value, length)).not.toMatch(/\p{Surrogate}/u);
      }
    }
  });

  it("returns for endless and huge values", () => {
    for (const value of [
      endless(),
      Object.assign(
        Array.from({ length: 20 }, () => ({})),
        { length: 2 ** 32 - 1 },
      ),
    ])
      expect(describeError(value, 100)).toContain("…");
  });
});
