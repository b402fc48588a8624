import type { CallOptions, Lease } from "@quorate/core";
import type { Lock, MultiLease } from "@quorate/lock";

/** The members that all leases have. That of a multi-lock has no `fencingToken`. */
export type AnyLease = Omit<Lease, "fencingToken">;

/** A lock of any kind, including a multi-lock. */
export type LockOfAnyKind = Lock<CallOptions, AnyLease>;

/** The fencing token of a lease, or of the last lock of a multi-lock. */
export function lastToken(lease: AnyLease): bigint {
  const { fencingTokens } = lease as Partial<MultiLease>;
  return [...(fencingTokens?.values() ?? [])].at(-1) ?? (lease as Lease).fencingToken;
}
