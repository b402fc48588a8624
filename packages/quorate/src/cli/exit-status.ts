import type { QuorateError } from "@quorate/core";

/**
 * The exit statuses, as documented in docs/operating/command.md.
 *
 * A failed read or cleanup after a write does not fail a command. `delete --recursive`, `import`, `unlock`,
 * `queue retry` and `queue discard` write several znodes, so their errors say what was applied.
 */
export const ExitStatus = {
  ok: 0,
  /** A negative result: no quorum, no leader, or a failed check. */
  no: 1,
  usage: 2,
  noNode: 3,
  /** The znode already exists, has a different version, or has children. */
  conflict: 4,
  denied: 5,
  unreachable: 6,
  timeout: 7,
  failed: 8,
  /** The response to a write was lost, so the write may or may not have been applied. */
  unknown: 9,
  /**
   * `leaseLost` to `notFound` are for commands that otherwise return a child's status. The last three match
   * `timeout(1)`.
   */
  leaseLost: 123,
  notObtained: 124,
  notRun: 125,
  notExecutable: 126,
  notFound: 127,
  brokenPipe: 141,
} as const;

/** Set when the command runs a user's module, whose timers and sockets must not keep the process alive. */
export const userCode = { hasRun: false };

/** The status that a shell reports for a process killed by a signal. */
export function statusOfSignal(signalNumber: number): number {
  return 128 + signalNumber;
}

const statuses: Readonly<Record<string, number>> = {
  INVALID_ARGUMENT: ExitStatus.usage,
  INVALID_ACL: ExitStatus.usage,
  NO_NODE: ExitStatus.noNode,
  VERSION_NOT_KEPT: ExitStatus.noNode,
  NODE_EXISTS: ExitStatus.conflict,
  BAD_VERSION: ExitStatus.conflict,
  NOT_EMPTY: ExitStatus.conflict,
  NO_AUTH: ExitStatus.denied,
  AUTH_FAILED: ExitStatus.denied,
  SESSION_CLOSED_REQUIRE_SASL_AUTH: ExitStatus.denied,
  CONNECT: ExitStatus.unreachable,
  CONNECTION_LOSS: ExitStatus.unreachable,
  SESSION_EXPIRED: ExitStatus.unreachable,
  CLOSED: ExitStatus.unreachable,
  TIMEOUT: ExitStatus.timeout,
  LEASE_LOST: ExitStatus.leaseLost,
};

export function statusOfError(error: unknown): number {
  const code = codeOf(error);
  // An authentication failure during connect is only visible in the cause.
  if (code === "CONNECT" && codeOf((error as QuorateError).cause) === "AUTH_FAILED") return ExitStatus.denied;
  return (code === undefined ? undefined : statuses[code]) ?? ExitStatus.failed;
}

/** Returns an error's `code`. Works for errors from any copy of the package. */
export function codeOf(error: unknown): string | undefined {
  return typeof error === "object" && error !== null && "code" in error && typeof error.code === "string"
    ? error.code
    : undefined;
}

/** The command's arguments or input are invalid. */
export class UsageError extends Error {
  override readonly name = "UsageError";
  readonly code = "INVALID_ARGUMENT";
}

/** A command failure with a specific exit status. */
export class CommandError extends Error {
  override readonly name = "CommandError";
  readonly status: number;

  constructor(message: string, status: number, options?: ErrorOptions) {
    super(message, options);
    this.status = status;
  }
}
