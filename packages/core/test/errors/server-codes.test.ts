import { readFileSync } from "node:fs";
import { ErrorCode, QuorateError } from "@quorate/protocol";
import { describe, expect, it, test } from "vitest";
import { isPermanentError } from "../../src/errors/classify.ts";
import { errorFromServer } from "../../src/errors/server-errors.ts";
import * as core from "../../src/index.ts";

/** Whether a recipe reports the error to its caller (permanent) or retries (transient). */
type Reaction = "report" | "retry";

/**
 * Every code of ZooKeeper 3.4 to 3.10 and two of its C client, with its class, `retryable`, and how recipes treat it.
 */
const table: Record<keyof typeof ErrorCode, [Class: unknown, retryable: boolean, reaction: Reaction]> = {
  SYSTEM_ERROR: [core.ServerError, true, "retry"],
  RUNTIME_INCONSISTENCY: [core.ServerError, true, "retry"],
  DATA_INCONSISTENCY: [core.ServerError, true, "retry"],
  CONNECTION_LOSS: [core.ServerError, true, "retry"],
  MARSHALLING_ERROR: [core.ServerError, false, "report"],
  UNIMPLEMENTED: [core.UnsupportedError, false, "report"],
  OPERATION_TIMEOUT: [core.ServerError, true, "retry"],
  BAD_ARGUMENTS: [core.ServerError, false, "report"],
  UNKNOWN_SESSION: [core.SessionExpiredError, false, "retry"],
  NEW_CONFIG_NO_QUORUM: [core.ServerError, true, "retry"],
  RECONFIG_IN_PROGRESS: [core.ServerError, true, "retry"],
  API_ERROR: [core.ServerError, false, "report"],
  NO_NODE: [core.NoNodeError, false, "retry"],
  NO_AUTH: [core.NoAuthError, false, "report"],
  BAD_VERSION: [core.BadVersionError, false, "retry"],
  NO_CHILDREN_FOR_EPHEMERALS: [core.NoChildrenForEphemeralsError, false, "report"],
  NODE_EXISTS: [core.NodeExistsError, false, "retry"],
  NOT_EMPTY: [core.NotEmptyError, false, "retry"],
  SESSION_EXPIRED: [core.SessionExpiredError, false, "retry"],
  INVALID_CALLBACK: [core.ServerError, false, "report"],
  INVALID_ACL: [core.InvalidAclError, false, "report"],
  AUTH_FAILED: [core.AuthFailedError, false, "report"],
  CLOSING: [core.ServerError, true, "retry"],
  NOTHING: [core.ServerError, true, "retry"],
  SESSION_MOVED: [core.ServerError, true, "retry"],
  NOT_READ_ONLY: [core.NotReadOnlyError, true, "retry"],
  EPHEMERAL_ON_LOCAL_SESSION: [core.ServerError, false, "report"],
  NO_WATCHER: [core.NoWatcherError, false, "report"],
  REQUEST_TIMEOUT: [core.ServerError, true, "retry"],
  RECONFIG_DISABLED: [core.ServerError, false, "report"],
  SESSION_CLOSED_REQUIRE_SASL_AUTH: [core.AuthFailedError, false, "report"],
  QUOTA_EXCEEDED: [core.ServerError, false, "retry"],
  THROTTLED_OP: [core.ServerError, true, "retry"],
};

const docs = readFileSync(new URL("../../../../docs/reference/errors.md", import.meta.url), "utf8");

describe("errorFromServer()", () => {
  it.each(Object.entries(table))(
    "maps %s to its class, retry policy and documented code",
    (name, [Class, retryable, reaction]) => {
      const serverCode = ErrorCode[name as keyof typeof ErrorCode];
      const error = errorFromServer(serverCode, { op: "create", path: "/a" });
      expect(error.constructor).toBe(Class);
      expect(error).toMatchObject({ retryable, path: "/a", op: "create" });
      // The message is a description, not the code's name.
      expect(error.message).toMatch(/^create( \/a)?: [a-z][^_]+/);
      expect(isPermanentError(error)).toBe(reaction === "report");
      expect(docs).toContain(`\`${name}\``);
      if (error instanceof core.ServerError) expect(error).toMatchObject({ code: name, serverCode });
    },
  );

  it("treats an unknown code as a permanent error", () => {
    const error = errorFromServer(-9999);
    expect(error).toMatchObject({ code: "UNKNOWN_SERVER_ERROR", serverCode: -9999, retryable: false });
    expect(error.message).toContain("-9999");
    expect(isPermanentError(error)).toBe(true);
  });
});

test("isPermanentError() is true only for client errors that a retry cannot fix", () => {
  const final = [new core.InvalidArgumentError("x"), new core.TooLargeError("x"), new core.UnsupportedError("x")];
  for (const error of [...final, new core.EncodingError("x"), new TypeError("x")]) {
    expect(isPermanentError(error)).toBe(true);
  }
  const passing = [new core.ConnectionLossError("x"), new core.SessionExpiredError("x"), new core.ProtocolError("x")];
  for (const error of passing) expect(isPermanentError(error)).toBe(false);
});

test("isPermanentError() recognizes an error from another copy of the packages by its code", () => {
  class Foreign extends Error {
    readonly code = "CONNECTION_LOSS";
  }
  Object.defineProperty(Foreign.prototype, Symbol.for("@quorate/error"), { value: true });
  const error = new Foreign("x");
  expect(error).not.toBeInstanceOf(QuorateError);
  expect(isPermanentError(error)).toBe(false);
});

it("UNIMPLEMENTED names extendedTypesEnabled only for a create with ttlMs", () => {
  expect(errorFromServer(ErrorCode.UNIMPLEMENTED, { op: "createTtl" }).message).toContain("extendedTypesEnabled=true");
  expect(errorFromServer(ErrorCode.UNIMPLEMENTED, { op: "addWatch" }).message).not.toContain("extendedTypesEnabled");
});
