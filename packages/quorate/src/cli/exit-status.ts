import type { QuorateError } from "@quorate/core";

/** The exit statuses of the command. The table for people is in docs/operating/command.md. */
export const ExitStatus = {
  ok: 0,
  /** The answer to the question is no: no quorum, nobody leads, a check failed. */
  no: 1,
  usage: 2,
  noNode: 3,
  /** The znode exists already, has another version, or has children. */
  conflict: 4,
  denied: 5,
  unreachable: 6,
  timeout: 7,
  failed: 8,
  /** The answer to a write was lost: the servers have applied the write, or they have not. */
  unknown: 9,
  /** From here to `notFound`: for commands that run another command, and otherwise pass on its status. The last three are those of `timeout(1)`. */
  leaseLost: 123,
  notObtained: 124,
  notRun: 125,
  notExecutable: 126,
  notFound: 127,
  brokenPipe: 141,
} as const;

/** The status that a shell gives to a process that a signal has ended. */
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
  // If a connect fails for lack of permission, only its cause says so.
  if (code === "CONNECT" && codeOf((error as QuorateError).cause) === "AUTH_FAILED") return ExitStatus.denied;
  return (code === undefined ? undefined : statuses[code]) ?? ExitStatus.failed;
}

/** The stable code of any Quorate error, from any copy of the package. */
export function codeOf(error: unknown): string | undefined {
  return typeof error === "object" && error !== null && "code" in error && typeof error.code === "string"
    ? error.code
    : undefined;
}

/** The command was called in a way that can never work. */
export class UsageError extends Error {
  override readonly name = "UsageError";
  readonly code = "INVALID_ARGUMENT";
}

/** A failure of the command itself, with the status to end with. */
export class CommandError extends Error {
  override readonly name = "CommandError";
  readonly status: number;

  constructor(message: string, status: number, options?: ErrorOptions) {
    super(message, options);
    this.status = status;
  }
}
