import { ErrorCode } from "@quorate/protocol";
import { describe, expect, it } from "vitest";
import { errorFromServer } from "../../src/errors/server-errors.ts";
import * as core from "../../src/index.ts";

describe("errorFromServer()", () => {
  it("includes the operation, the path and the index in the transaction", () => {
    const error = errorFromServer(ErrorCode.NO_AUTH, { op: "get", path: "/a", index: 2 });
    expect(error).toBeInstanceOf(core.ServerError);
    expect(error).toBeInstanceOf(core.QuorateError);
    expect(error).toMatchObject({
      name: "NoAuthError",
      serverCode: ErrorCode.NO_AUTH,
      op: "get",
      path: "/a",
      index: 2,
    });
    expect(error.message).toMatch(/^get \/a: .*operation 2 of the transaction\)$/);
  });

  it("maps session and UNIMPLEMENTED codes to the client's error classes", () => {
    for (const code of [ErrorCode.SESSION_EXPIRED, ErrorCode.UNKNOWN_SESSION]) {
      expect(errorFromServer(code)).toMatchObject({
        code: "SESSION_EXPIRED",
        outcome: "not-applied",
        endedBy: "server",
      });
    }
    expect(errorFromServer(ErrorCode.UNIMPLEMENTED, { op: "addWatch" })).toBeInstanceOf(core.UnsupportedError);
  });
});

describe("client errors", () => {
  const attempt = { server: "zk:2181", cause: new Error("refused") };
  it.each<[error: core.QuorateError, code: string, retryable: boolean]>([
    [new core.ConnectionLossError("x"), "CONNECTION_LOSS", true],
    [new core.SessionExpiredError("x"), "SESSION_EXPIRED", false],
    [new core.ClosedError("x"), "CLOSED", false],
    [new core.TimeoutError("x"), "TIMEOUT", true],
    [new core.AbortedError("x"), "ABORTED", false],
    [new core.ConnectError("x", { attempts: [attempt] }), "CONNECT", true],
    [new core.InvalidArgumentError("x"), "INVALID_ARGUMENT", false],
    [new core.TooLargeError("x"), "TOO_LARGE", false],
    [new core.UnsupportedError("x"), "UNSUPPORTED", false],
    [new core.LeaseLostError("x", { reason: "suspended" }), "LEASE_LOST", false],
    [new core.ProtocolError("x"), "PROTOCOL", true],
  ])("%s has a stable code and name", (error, code, retryable) => {
    expect(error).toMatchObject({ code, retryable, name: error.constructor.name });
    expect(error).toBeInstanceOf(core.QuorateError);
    expect(core.QuorateError.isQuorateError(error)).toBe(true);
  });

  it('have outcome "unknown" by default', () => {
    for (const Class of [core.ConnectionLossError, core.SessionExpiredError, core.ClosedError, core.TimeoutError]) {
      expect([new Class("x").outcome, new Class("x", { outcome: "not-applied" }).outcome]).toEqual([
        "unknown",
        "not-applied",
      ]);
    }
  });
});
