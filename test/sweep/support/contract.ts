import type { Effect } from "./faults.ts";
import type { Scenario } from "./scenario.ts";
import type { Variant } from "./variants.ts";

/**
 * - `waiting`: a call that waits, or a loop or a view. It retries transient errors, whatever `retry` says.
 * - `read`, `write`: a one-shot call.
 * - `cleanup`: `release()`, `close()` and the like.
 */
export type CallKind = "waiting" | "read" | "write" | "cleanup";

/** The error codes with which a call may reject after a fault. */
export function allowedCodes(kind: CallKind, effect: Effect, variant: Variant, scenario: Scenario): readonly string[] {
  const extra = kind === "write" ? scenario.allows?.(effect, variant) : undefined;
  return [...commonCodes(kind, effect, variant, scenario), ...(extra === undefined ? [] : [extra])];
}

function commonCodes(
  kind: CallKind,
  effect: Effect,
  { client, server }: Variant,
  scenario: Scenario,
): readonly string[] {
  const isOneShot = kind === "read" || kind === "write";
  const retries = client?.retry !== false;
  if (kind === "cleanup") return effect === "denial" ? ["NO_AUTH"] : [];
  // Keeper cannot resume a session.
  switch (effect === "disconnect" && server?.keeper === true ? "expiry" : effect) {
    case "disconnect":
      // A read that times out has no outcome to find out, so the client passes the error on. Many writes read first.
      if (isOneShot && !retries) return ["CONNECTION_LOSS", "OPERATION_TIMEOUT"];
      return kind === "write" && scenario.recoversWrites !== true ? ["CONNECTION_LOSS"] : [];
    case "expiry":
      return isOneShot ? ["CONNECTION_LOSS", "SESSION_EXPIRED", "LEASE_LOST"] : ["LEASE_LOST"];
    case "read-only":
      return isOneShot ? ["CONNECTION_LOSS", "SESSION_EXPIRED", "LEASE_LOST", "NOT_READ_ONLY"] : ["LEASE_LOST"];
    case "full-buffer":
      return isOneShot ? ["CONNECTION_LOSS"] : [];
    case "restore":
      return ["LEASE_LOST"];
    case "throttling":
      return isOneShot && !retries ? ["THROTTLED_OP"] : [];
    case "overload":
      return isOneShot ? ["THROTTLED_OP"] : [];
    case "denial":
      return ["NO_AUTH"];
    case "abort":
      return ["ABORTED"];
    case "close":
      return ["CLOSED", "LEASE_LOST"];
  }
}
