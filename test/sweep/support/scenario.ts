import type { Acl, Client } from "@quorate/core";
import type { AnyLease } from "../../support/any-lease.ts";
import type { Effect, FaultName } from "./faults.ts";
import type { Variant, VariantName } from "./variants.ts";

export interface Scenario {
  /** Unique, and without a slash. */
  readonly name: string;
  /** The variants whose servers do not support the recipe. */
  readonly unsupported?: readonly VariantName[];
  /** The faults that apply to the scenario. Default: all. */
  readonly suffers?: (fault: FaultName) => boolean;
  /** The pairs of faults that run at every request, in addition to the sample. */
  readonly pairs?: readonly `${FaultName}+${FaultName}`[];
  /** Whether its calls have no background work, so that the client may send a write only while a call is pending. */
  readonly writesOnlyDuringCalls?: boolean;
  /** Whether the scenario passes `acl` to its recipes. With two identities, the clients then use `creatorAcl`. */
  readonly hasAcl?: boolean;
  /** Whether the client under test holds a lease while the other client waits for it, so that a partition matters. */
  readonly holdsLeases?: boolean;
  /** Whether the default run applies each write late, at every moment, as `SWEEP=full` does for all scenarios. */
  readonly samplesLateWrites?: boolean;
  /** Whether its writes find out what became of a lost request, and so resolve if the session survives. */
  readonly recoversWrites?: boolean;
  /** The code with which its writes may reject in addition to those of contract.ts, if any. */
  readonly allows?: (effect: Effect, variant: Variant) => string | undefined;
  /** Persistent znodes that must be gone at the end, unless the client was closed. */
  readonly deletes?: RegExp;
  /** The znodes that the client under test keeps. The other client competes for their paths: see neighbour.ts. */
  readonly keeps?: RegExp;
  /** Whether the round's expectations hold after a restore, because the recipe writes its znode again. */
  readonly survivesRestore?: boolean;
  /** Whether the manual requires a restart of the processes after a restore. Round 2 then uses new objects. */
  readonly restartsAfterRestore?: boolean;
  /** How long a timer that does not keep the process alive may outlast `client.close()`. Default: 0. */
  readonly lingersMs?: number;
  /**
   * Creates the recipes, and returns a round of calls. Round 1 suffers the fault, and stops at the first error that the
   * contract allows. Round 2 uses the same objects and whatever round 1 has stored, and must succeed.
   */
  readonly start: (scene: Scene) => (round: number) => Promise<unknown>;
}

/** The result of `applied` for a write that is not atomic, and has stopped halfway. */
export const partlyApplied = 0.5;

/** A call of the client under test. */
export type Call<T> = (options: { readonly signal: AbortSignal }) => T;

export type Held = Pick<AnyLease, "assertHeld">;

/** Every call of the client under test goes through one of these functions, which check it against the contract. */
export interface Scene {
  /** The client under test. */
  readonly client: Client;
  /** A client that suffers no fault. It competes, and reads the server's state. */
  readonly other: Client;
  readonly acl: readonly Acl[];
  /** A call that waits, and so retries transient errors. */
  readonly waits: <T>(call: Call<Promise<T>>) => Promise<T>;
  /** A one-shot read. `check` asserts on its result. */
  readonly reads: <T>(call: Call<Promise<T>>, check: (result: T) => unknown) => Promise<T>;
  /** A one-shot write. `applied` says whether or how often the server has applied it, which must match the outcome. */
  readonly writes: <T>(call: Call<Promise<T>>, applied?: () => Promise<boolean | number>) => Promise<T>;
  /** A `release()` or `close()`. */
  readonly cleans: (call: () => Promise<unknown>) => Promise<void>;
  /** A call that waits for something to close. The end of the round closes it. */
  readonly opens: <T extends { close(): Promise<void> }>(call: Call<Promise<T>>) => Promise<T>;
  /** A loop that must run until the end of the round. */
  readonly runs: (call: Call<Promise<unknown>>) => void;
  /** A view that must run until the end of the round. @returns the values so far */
  readonly watches: <T>(call: Call<AsyncIterable<T>>) => readonly T[];
  /** Waits until a view or the server has converged. */
  readonly until: (condition: () => boolean | Promise<boolean>) => Promise<void>;
  /** Records that a lease of either client takes this share of a resource. The valid shares must not exceed 1. */
  readonly occupies: (resource: string, lease: Held, share?: number) => void;
  /** Works for a moment, or until a partition is over. */
  readonly work: () => Promise<void>;
  /** Releases a lease of the client under test, and checks that its znode is gone. */
  readonly releases: (lease: AnyLease) => Promise<void>;
  /** Starts a task of the other client. The end of the round aborts its signal and waits for it. */
  readonly meanwhile: (task: Call<Promise<unknown>>) => void;
  /** Checks after the fault that the znode at this path has not been changed or deleted since now. */
  readonly leaves: (path: string) => void;
  /** Runs `cleanup` at the end of the round. */
  readonly defer: (cleanup: () => Promise<unknown>) => void;
}
