import { readFileSync } from "node:fs";
import { ErrorCode, QuorateError } from "@quorate/protocol";
import { describe, expect, it, test } from "vitest";
import { errorFromServer } from "../../src/errors/server-errors.ts";
import * as core from "../../src/index.ts";
import { isPermanentError } from "../../src/recipe/in-session.ts";

/** What a recipe that goes on by itself does about it: tells its caller, or tries again. */
type Then = "told" | "again";

/** Every code of ZooKeeper 3.4 to 3.9 and two of its C client: class, whether `retryable`, and what recipes do. */
const table: Record<keyof typeof ErrorCode, [Class: unknown, retryable: boolean, then: Then]> = {
  SYSTEM_ERROR: [core.ServerError, true, "again"],
  RUNTIME_INCONSISTENCY: [core.ServerError, true, "again"],
  DATA_INCONSISTENCY: [core.ServerError, true, "again"],
  CONNECTION_LOSS: [core.ServerError, true, "again"],
  MARSHALLING_ERROR: [core.ServerError, false, "told"],
  UNIMPLEMENTED: [core.UnsupportedError, false, "told"],
  OPERATION_TIMEOUT: [core.ServerError, true, "again"],
  BAD_ARGUMENTS: [core.ServerError, false, "told"],
  UNKNOWN_SESSION: [core.SessionExpiredError, false, "again"],
  NEW_CONFIG_NO_QUORUM: [core.ServerError, true, "again"],
  RECONFIG_IN_PROGRESS: [core.ServerError, true, "again"],
  API_ERROR: [core.ServerError, false, "told"],
  NO_NODE: [core.NoNodeError, false, "again"],
  NO_AUTH: [core.NoAuthError, false, "told"],
  BAD_VERSION: [core.BadVersionError, false, "again"],
  NO_CHILDREN_FOR_EPHEMERALS: [core.NoChildrenForEphemeralsError, false, "told"],
  NODE_EXISTS: [core.NodeExistsError, false, "again"],
  NOT_EMPTY: [core.NotEmptyError, false, "again"],
  SESSION_EXPIRED: [core.SessionExpiredError, false, "again"],
  INVALID_CALLBACK: [core.ServerError, false, "told"],
  INVALID_ACL: [core.InvalidAclError, false, "told"],
  AUTH_FAILED: [core.AuthFailedError, false, "told"],
  CLOSING: [core.ServerError, true, "again"],
  NOTHING: [core.ServerError, true, "again"],
  SESSION_MOVED: [core.ServerError, true, "again"],
  NOT_READ_ONLY: [core.NotReadOnlyError, true, "again"],
  EPHEMERAL_ON_LOCAL_SESSION: [core.ServerError, false, "told"],
  NO_WATCHER: [core.NoWatcherError, false, "told"],
  REQUEST_TIMEOUT: [core.ServerError, true, "again"],
  RECONFIG_DISABLED: [core.ServerError, false, "told"],
  SESSION_CLOSED_REQUIRE_SASL_AUTH: [core.AuthFailedError, false, "told"],
  QUOTA_EXCEEDED: [core.ServerError, false, "again"],
  THROTTLED_OP: [core.ServerError, true, "again"],
};

const docs = readFileSync(new URL("../../../../docs/reference/errors.md", import.meta.url), "utf8");

describe("a server's error code", () => {
  it.each(Object.entries(table))("%s", (name, [Class, retryable, then]) => {
    const serverCode = ErrorCode[name as keyof typeof ErrorCode];
    const error = errorFromServer(serverCode, { op: "create", path: "/a" });
    expect(error.constructor).toBe(Class);
    expect(error).toMatchObject({ retryable, path: "/a", op: "create" });
    // In words: a name in capitals tells nobody anything.
    expect(error.message).toMatch(/^create( \/a)?: [a-z][^_]+/);
    expect(isPermanentError(error)).toBe(then === "told");
    expect(docs).toContain(`\n### \`${name}\`\n`);
    if (error instanceof core.ServerError) expect(error).toMatchObject({ code: name, serverCode });
  });

  it("that nobody knows is told: whether it passes nobody knows either", () => {
    const error = errorFromServer(-9999);
    expect(error).toMatchObject({ code: "UNKNOWN_SERVER_ERROR", serverCode: -9999, retryable: false });
    expect(error.message).toContain("-9999");
    expect(isPermanentError(error)).toBe(true);
  });
});

test("errors of this side are final where the same would be refused again", () => {
  const final = [new core.InvalidArgumentError("x"), new core.TooLargeError("x"), new core.UnsupportedError("x")];
  for (const error of [...final, new core.EncodingError("x"), new TypeError("x")]) {
    expect(isPermanentError(error)).toBe(true);
  }
  const passing = [new core.ConnectionLossError("x"), new core.SessionExpiredError("x"), new core.ProtocolError("x")];
  for (const error of passing) expect(isPermanentError(error)).toBe(false);
});

test("an error of another copy of the packages is known by its code", () => {
  class Foreign extends Error {
    readonly code = "CONNECTION_LOSS";
  }
  Object.defineProperty(Foreign.prototype, Symbol.for("@quorate/error"), { value: true });
  const error = new Foreign("x");
  expect(error).not.toBeInstanceOf(QuorateError);
  expect(isPermanentError(error)).toBe(false);
});
