import type { Lease } from "@quorate/core";

/** An acquired lease and the function that releases it. */
export interface Acquired {
  readonly lease: Lease;
  readonly isShared: boolean;
  readonly permits: number;
  release(): Promise<void>;
}

/** How to acquire: without waiting, or waiting with an optional timeout or signal. */
export type AcquireRequest = { readonly kind: "try" } | { readonly kind: "wait"; readonly options: WaitOptions };
export interface WaitOptions {
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
}

/** A contender's uniform interface to a recipe. */
export interface Contended {
  /** Whether the recipe supports acquiring without waiting and with a timeout. Every recipe supports a signal. */
  readonly canTry: boolean;
  /** @returns undefined if the recipe was not acquired */
  acquire(request: AcquireRequest): Promise<Acquired | undefined>;
}
