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

test.for(["front/rear", "front?rear", "/rear", "fr@nt/rear", "front]/rear", "front?a=rear", "123/w", "123?w", "a:1/w"])(
  "an error hides the password %s in the name of a Dubbo provider",
  (password) => {
    const name = encodeURIComponent(`dubbo://user:${password}@10.0.0.1:20880/a.B?side=provider`);
    const { message } = new ProtocolError(`/dubbo/a.B/providers/${name}: failed`);
    expect(message).toBe("/dubbo/a.B/providers/dubbo%3A%2F%2F...: failed");
  },
);

test("an error hides a password with a slash in a URL that is a key", () => {
  const { message } = new ProtocolError(`/keys/${encodeURIComponent("https://user:front/rear@example.org/")}`);
  expect(message).toBe("/keys/https%3A%2F%2F...");
});

test.for(["https://example.org:8443/@scope/name", "https://example.org:8443/a@b", "http://[::1]/@ann"])(
  "an error shows the key %s, whose @ is in the URL's path",
  (url) => {
    const path = `/keys/${encodeURIComponent(url)}`;
    expect(new ProtocolError(path).message).toBe(path);
  },
);

test("an error shows the address of a Dubbo provider that has an @ in a parameter", () => {
  const name = encodeURIComponent("tri://10.0.0.1:20880/a.B?owner=ann@example.org");
  const { message } = new ProtocolError(`/dubbo/a.B/providers/${name}`);
  expect(message).toBe("/dubbo/a.B/providers/tri%3A%2F%2F10.0.0.1%3A20880%2Fa.B%3F...");
});
