import type { RecipeName, WaitKind } from "./records.ts";

/** Everything that was observed in one round. This is the checker's input. */
export interface History {
  readonly contenders: readonly Contender[];
  readonly registers: readonly Register[];
  readonly evictions: readonly Eviction[];
  /** Descriptions of the sessions and znodes that remained after all contenders had exited. */
  readonly left: readonly string[];
  /** The semaphore's number of permits. */
  readonly limit: number;
}

/**
 * How a process ended: it exited with a status, a fault killed it, or it hung and was killed at the end of the round.
 */
export type ProcessExit =
  | { readonly kind: "exited"; readonly status: number | null; readonly stderr: string }
  | { readonly kind: "killed" }
  | { readonly kind: "hung" };

export interface Contender {
  readonly name: string;
  readonly recipes: readonly RecipeName[];
  readonly ending: ProcessExit;
  readonly finishingAt: number | undefined;
  readonly didShutDown: boolean;
  readonly waits: readonly Wait[];
  readonly holds: readonly Hold[];
  readonly failures: readonly string[];
}

export interface Wait {
  readonly id: string;
  readonly recipe: RecipeName;
  readonly asked: WaitKind;
  readonly at: number;
  readonly outcome: string | undefined;
}

/** One lease, from the moment it was acquired. */
export interface Hold {
  /** A unique id, made of the contender's name and the number of the wait. */
  readonly id: string;
  readonly recipe: RecipeName;
  /** Whether this is a read lease, which other readers may share. */
  readonly isShared: boolean;
  readonly permits: number;
  readonly token: bigint;
  readonly askedAt: number;
  /** The moments at which the lease reported itself valid. */
  readonly alive: readonly Alive[];
  /** The register's `mzxid` in the holder's read, unless the read failed or the lease was invalid by then. */
  readonly readZxid: bigint | undefined;
  readonly writes: readonly Write[];
  readonly lost: { readonly at: number; readonly reason: string } | undefined;
  readonly releasedAt: number | undefined;
}

/** A moment by the shared clock, in microseconds, with the zxid of a write at the same moment if there was one. */
export interface Alive {
  readonly at: number;
  readonly zxid: bigint | undefined;
}

/** A fenced write, with the outcome that its writer saw. */
export type Write = { readonly number: number } & (
  | { readonly outcome: "applied"; readonly zxid: bigint; readonly version: number }
  | { readonly outcome: "rejected"; readonly code: string }
  | { readonly outcome: "unknown" }
);

/** The resource that a recipe protects: a znode whose every write also creates an entry in the same transaction. */
export interface Register {
  readonly recipe: RecipeName;
  /** The znode's version, which counts its writes. */
  readonly version: number;
  /** In zxid order. */
  readonly entries: readonly RegisterEntry[];
}

export interface RegisterEntry {
  readonly zxid: bigint;
  readonly hold: string;
  readonly write: number;
  readonly token: bigint;
}

/** An operator's deletion of a holder's znode. The holder cannot notice it before its watch fires. */
export interface Eviction {
  readonly recipe: RecipeName;
  readonly token: bigint;
  readonly zxid: bigint;
  /** A time before the deletion was sent. */
  readonly at: number;
}
