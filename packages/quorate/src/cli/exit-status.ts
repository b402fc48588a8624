import type { QuorateError } from "@quorate/core";

/*
 * These commands differ from the table:
 *
 * Command / Exception:
 * - `status`: exits with 1 if no server is reachable
 * - `doctor`: exits with 1 for unreachable servers, rejected credentials, and a missing or unreadable `--path`
 * - `schedule`, `queue work`: continue after a child fails, but exit with 125, 126 or 127 if it cannot start
 * - `queue work --until-idle`: exits with 1 if an attempt has failed
 * - `queue list`: exits with 0 for a missing path, because the servers delete an idle queue
 * - `leader`, `shards`: exit with 1 for a missing path
 *
 * A failed read or cleanup after a write does not fail the command. `delete --recursive`, `import`, `unlock`, `queue
 * retry` and `queue discard` write several znodes. After an error, their message says what was applied.
 *
 * A command that lists znodes or recipes, such as `tree` or `locks`, prints what it can read. If a znode is
 * unreadable, the command names it on stderr and exits with status 5, even if it found nothing. The unreadable znode
 * of a lock's contender or a shard's owner does not cause status 5, because the command can still count it. A list of
 * recipes stops at 100,000 znodes, with status 8.
 *
 * `check` and `doctor` also exit with 5 or 8 for an incomplete result, and report `"healthy": false`. If they find a
 * problem, they exit with 1 instead.
 */

/** The exit statuses, as documented in docs/operating/command.md. */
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
