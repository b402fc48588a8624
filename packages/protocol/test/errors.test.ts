import { expect, test } from "vitest";
import { EncodingError, ProtocolError, QuorateError } from "../src/errors.ts";

test("ProtocolError and EncodingError have their name, code, details and cause", () => {
  const cause = new Error("why");
  const error = new ProtocolError("odd bytes", { cause });
  expect(error).toMatchObject({
    name: "ProtocolError",
    code: "PROTOCOL",
    retryable: true,
    message: "odd bytes",
    cause,
  });
  expect(new EncodingError("odd value", { path: "/a", op: "create" })).toMatchObject({
    name: "EncodingError",
    code: "ENCODING",
    retryable: false,
    path: "/a",
    op: "create",
  });
  expect("cause" in new ProtocolError("none")).toBe(false);
});

test("isQuorateError() recognizes errors from another copy of the package, and no other values", () => {
  const foreign = Object.create({ [Symbol.for("@quorate/error")]: true }) as unknown;
  for (const error of [new ProtocolError("x"), foreign]) expect(QuorateError.isQuorateError(error)).toBe(true);
  for (const other of [new Error("x"), {}, null, undefined, "x"]) {
    expect(QuorateError.isQuorateError(other)).toBe(false);
  }
});
