import type { Operation } from "@quorate/protocol";
import { expect, test } from "vitest";
import { validateOperation } from "../../src/connection/validate.ts";

const maxRequestBytes = 10_000;
const set = { op: "setData", path: "/a", data: null, version: -1 } as const;
const create = { op: "create", path: "/a", data: null, acl: [], flags: 0 } as const;
const reconfig = { op: "reconfig", joiningServers: null, leavingServers: null, newMembers: null } as const;

/** Arguments that the binding misinterprets, truncates or crashes on. */
test.each<[string, object, string]>([
  ["a path that is not a string", { ...set, path: 1 }, "ENCODING"],
  ["a NUL in a path", { ...set, path: "/a\0b" }, "BAD_ARGUMENTS"],
  ["a version that is a BigInt", { ...set, version: 1n }, "ENCODING"],
  ["a version beyond 32 bits", { ...set, version: 2 ** 31 }, "ENCODING"],
  ["flags that are not a number", { ...create, flags: "0" }, "ENCODING"],
  ["string data", { ...set, data: "text" }, "ENCODING"],
  [
    "a NUL in an ACL",
    { op: "setAcl", path: "/a", version: -1, acl: [{ perms: 1, id: { scheme: "ip", id: "1\0" } }] },
    "BAD_ARGUMENTS",
  ],
  ["a NUL in joiningServers", { ...reconfig, joiningServers: "server.4=a\0", curConfigId: 1n }, "BAD_ARGUMENTS"],
  ["a configuration above 2^53", { ...reconfig, curConfigId: 2n ** 53n }, "UNSUPPORTED"],
  ["a request one byte over the size limit", { ...set, data: new Uint8Array(maxRequestBytes - 21) }, "TOO_LARGE"],
])("validateOperation() rejects %s", (_what, operation, code) => {
  expect(validateOperation(operation as Operation, maxRequestBytes)).toMatchObject({ code });
});

test.each<[string, object]>([
  ["null data", set],
  ["bytes", { ...create, data: new Uint8Array(3) }],
  // The 22 bytes are the header, the path with its length, the data's length and the version.
  ["a request exactly at the size limit", { ...set, data: new Uint8Array(maxRequestBytes - 22) }],
  ["a configuration below 2^53", { ...reconfig, curConfigId: 2n ** 53n - 1n }],
])("validateOperation() accepts %s", (_what, operation) => {
  expect(validateOperation(operation as Operation, maxRequestBytes)).toBeUndefined();
});
