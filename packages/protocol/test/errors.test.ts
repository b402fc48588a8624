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

test.for([
  ["/x%3Fmethods%3Da,b:c%26token%3Dsecret, /y", "/x%3F..., /y"],
  ['"/x%3Fa=1&token=secret"', '"/x%3F..."'],
  ["/tri%3A%2F%2Fuser%3Ase%40cret%40host%2Fx%3Fa%3D1", "/tri%3A%2F%2F...%40host%2Fx%3F..."],
  ["/tri%3A%2F%2Fhost%2Fa%40b", "/tri%3A%2F%2Fhost%2Fa%40b"],
] as const)("an error shows the message %s as %s", ([message, shown]) => {
  expect(new ProtocolError(message).message).toBe(shown);
});
