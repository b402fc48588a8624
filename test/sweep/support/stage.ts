import type { Acl, Client, Session } from "@quorate/core";
import { onAbort } from "@quorate/core/internal";
import type { EmbeddedServer } from "@quorate/testing";
import { lastToken } from "../../support/any-lease.ts";
import { failedAssertions } from "../../support/runner/failed-assertions.ts";
import { sleep } from "../../support/sleep.ts";
import { allowedCodes, type CallKind } from "./contract.ts";
import type { Effect, Fault } from "./faults.ts";
import type { LateWrite } from "./late-write.ts";
import { type Call, type Held, partlyApplied, type Scenario, type Scene } from "./scenario.ts";
import type { Variant } from "./variants.ts";
import { poll } from "./virtual-time.ts";

/** Ends a round early, after an error that the contract allows. */
class Interrupted extends Error {}

/** A cleanup that starts this long before a partition ends must resolve during the partition. */
const maxCleanupMs = 5_000;

export interface StageOptions {
  readonly client: Client;
  readonly other: Client;
  readonly server: EmbeddedServer;
  readonly acl: readonly Acl[];
  readonly variant: Variant;
  readonly scenario: Scenario;
  readonly log: (format: () => string) => void;
  readonly violations: string[];
  /** Runs the synchronous part of each call of the client under test. */
  readonly invoke: <T>(call: () => T) => T;
  readonly hasLoggedError: () => boolean;
  readonly leaves: Scene["leaves"];
}

/** Runs the rounds of a scenario, and checks each call against the contract. */
export class Stage {
  /** The faults that have been injected in this round. */
  #injected: { readonly fault: Fault; readonly over: Promise<void> }[] = [];
  #partitionEndedAt = 0;
  readonly pending = new Set<object>();
  /** The write that a fault has withheld in this round. */
  lateWrite: LateWrite | undefined;
  readonly scene: Scene;
  readonly #options: StageOptions;
  #caller = new AbortController();
  /** The calls that the caller would retry. */
  readonly #retriable = new Set<AbortController>();
  /** Whether a restore has undone writes of this round, so that the scenario's expectations no longer hold. */
  #isUndone = false;
  #ending = new AbortController();
  #tasks: Promise<unknown>[] = [];
  #cleanups: (() => Promise<unknown>)[] = [];
  #holders: { readonly resource: string; readonly lease: Held; readonly share: number }[] = [];
  #hasLoopEnded = false;
  /** The session that an operator has expired. */
  #expired: Session | undefined;

  constructor(options: StageOptions) {
    this.#options = options;
    const { client, other, acl } = options;
    this.scene = {
      client,
      other,
      acl,
      waits: async (call) => this.#use(await this.#call("waiting", call)),
      reads: (call, check) => this.#read(call, check),
      writes: (call, applied) => this.#write(call, applied),
      cleans: async (call) => void (await this.#call("cleanup", call)),
      opens: async (call) => {
        const opened = await this.#call("waiting", call);
        this.#cleanups.push(() => this.#call("cleanup", () => opened.close()));
        return this.#use(opened);
      },
      runs: (call) => this.#loop(call, call),
      watches: <T>(call: Call<AsyncIterable<T>>) => {
        const values: T[] = [];
        this.#loop(call, async (callOptions) => {
          for await (const value of call(callOptions)) values.push(value);
        });
        return values;
      },
      until: (condition) => this.#until(condition),
      occupies: (resource, lease, share = 1) => this.#occupy(resource, lease, share),
      work: async () => {
        // Long enough for a lease to start watching its znode.
        await sleep(200);
        await this.#use(undefined);
        if (this.#injected.some(({ fault }) => fault.isPartition === true)) await this.faultsOver();
      },
      releases: async (lease) => {
        const wasHeld = isHeld(lease);
        await this.#call("cleanup", () => lease.release());
        if (wasHeld) this.#checkDeleted(lastToken(lease));
      },
      meanwhile: (task) => {
        const { signal } = this.#ending;
        this.#supervise(
          this.#track(task, task({ signal })).catch((error: unknown) => {
            if (!signal.aborted || codeOf(error) !== "ABORTED") throw error;
          }),
        );
      },
      leaves: options.leaves,
      defer: (cleanup) => void this.#cleanups.push(cleanup),
    };
  }

  /** @param over resolves when the fault is over */
  addFault(fault: Fault, over: Promise<void>): void {
    this.#injected.push({ fault, over });
    if (fault.isPartition === true) void over.then(() => (this.#partitionEndedAt = performance.now()));
  }

  abort(): void {
    this.#caller.abort();
  }

  abortAndRetry(): void {
    for (const attempt of this.#retriable) attempt.abort();
  }

  /** After a restore, most rounds only have to settle. They may be waiting for a write that it has undone. */
  restored(): void {
    if (this.#options.scenario.survivesRestore === true) return;
    this.#isUndone = true;
    const caller = this.#caller;
    setTimeout(() => caller.abort(), 2_000);
  }

  has(effect: Effect): boolean {
    return this.#injected.some(({ fault }) => fault.effect === effect);
  }

  /** Also waits for a fault that starts in the meantime. */
  async faultsOver(): Promise<void> {
    for (const { over } of this.#injected) await over;
  }

  /** No client can know in time that an operator has expired its session, so its leases may overlap later ones. */
  forgetHolders(): void {
    this.#holders = [];
    const { client } = this.#options;
    if (client.serverVersion !== undefined) this.#expired = client.session;
  }

  /** Runs a round, ends its loops and tasks, and closes what it has opened. */
  async play(round: () => Promise<unknown>, onClosing?: () => void): Promise<void> {
    this.#caller = new AbortController();
    this.#ending = new AbortController();
    this.#hasLoopEnded = false;
    this.#isUndone = false;
    this.#injected = [];
    this.lateWrite = undefined;
    await round().catch((error: unknown) => this.#report(error));
    this.#ending.abort();
    this.abort();
    onClosing?.();
    for (const cleanup of this.#cleanups.splice(0).toReversed()) {
      await cleanup().catch((error: unknown) => this.#report(error));
    }
    await Promise.all(this.#tasks.splice(0));
  }

  #report(error: unknown): void {
    // A failed assertion becomes a violation, which a restore or a stated limit can excuse.
    failedAssertions.delete(error);
    if (!(error instanceof Interrupted || this.#isUndone)) this.#options.violations.push(describeError(error));
  }

  #supervise(task: Promise<unknown>): void {
    this.#tasks.push(task.catch((error: unknown) => this.#report(error)));
  }

  async #track<T>(source: object, promise: Promise<T>): Promise<T> {
    this.pending.add(source);
    try {
      return await promise;
    } finally {
      this.pending.delete(source);
    }
  }

  /** @param isLoop whether only the end of the round ends the call */
  async #call<T>(kind: CallKind, call: Call<Promise<T>>, source: object = call, isLoop = false): Promise<T> {
    const { log, invoke, variant, scenario, violations } = this.#options;
    const caller = this.#caller.signal;
    const attempt = new AbortController();
    const isRetriable = kind !== "cleanup" && !isLoop;
    if (isRetriable) this.#retriable.add(attempt);
    if (isRetriable) onAbort(caller, () => attempt.abort());
    if (caller.aborted) attempt.abort();
    const { signal } = isRetriable ? attempt : this.#caller;
    const startedAt = performance.now();
    log(() => `call ${sourceOf(source)}`);
    try {
      const result = await this.#track(
        source,
        invoke(() => call({ signal })),
      );
      this.#retriable.delete(attempt);
      log(() => `resolved ${sourceOf(source)}`);
      if (kind === "cleanup" && this.#partitionEndedAt - startedAt > maxCleanupMs) {
        violations.push(`${sourceOf(source)} waits for a quorum`);
      }
      return result;
    } catch (error) {
      if (error instanceof Interrupted) throw error;
      failedAssertions.delete(error);
      const description = `${sourceOf(source)} rejects with ${describeError(error)}`;
      log(() => description);
      const allowed = this.#injected.flatMap(({ fault }) => allowedCodes(kind, fault.effect, variant, scenario));
      const isAborted = kind !== "cleanup" && signal.aborted && codeOf(error) === "ABORTED";
      if (!isAborted && !allowed.includes(codeOf(error)) && !this.#isUndone) violations.push(description);
      const mayRetry = kind !== "write" || (error as { readonly outcome?: string }).outcome !== "unknown";
      if (!mayRetry && this.lateWrite !== undefined) this.lateWrite.isOutcomeUnknown = true;
      if (isAborted && !caller.aborted && mayRetry) return this.#call(kind, call, source);
      throw new Interrupted(description, { cause: error });
    }
  }

  async #read<T>(call: Call<Promise<T>>, check: (result: T) => unknown): Promise<T> {
    const result = await this.#call("read", call);
    if (this.has("denial") && isUnreadable(result)) throw new Interrupted();
    await check(result);
    return result;
  }

  async #write<T>(call: Call<Promise<T>>, applied: (() => Promise<boolean | number>) | undefined): Promise<T> {
    const check = async (outcome: string, expected: readonly number[]): Promise<void> => {
      const times = applied === undefined ? undefined : Number(await applied());
      if (times === undefined || expected.includes(times) || this.#isUndone) return;
      this.#options.violations.push(`${sourceOf(call)} ${outcome}, but the server applied it ${times} times`);
      // The scenario's later expectations would only repeat this violation.
      throw new Interrupted();
    };
    const result = await this.#call("write", call).catch(async (error: Interrupted) => {
      // A write that continues in the background shows only after the fault.
      await this.faultsOver();
      await sleep(3_000);
      const { outcome } = error.cause as { readonly outcome?: string };
      const expected = outcome === "unknown" ? [0, 1] : [0];
      if (outcome !== "not-applied") expected.push(partlyApplied);
      await check(`rejects with ${codeOf(error.cause)} and outcome ${outcome}`, expected);
      throw error;
    });
    await check("resolves", [1]);
    return this.#use(result);
  }

  /** Keeps a call's result in use while the client deals with a late write. A lease must outlast that. */
  async #use<T>(result: T): Promise<T> {
    if (this.lateWrite === undefined) return result;
    const wasHeld = isHeld(result as Held);
    await this.lateWrite.hold();
    if (wasHeld && !isHeld(result as Held)) this.#options.violations.push("a lease is lost after a late write");
    return result;
  }

  #loop(source: object, call: Call<Promise<unknown>>): void {
    const { signal } = this.#caller;
    const running = this.#call("waiting", call, source, true).then(() => {
      if (signal.aborted || this.has("close")) return;
      this.#options.violations.push(`${sourceOf(source)} ends without an abort, a close or an error`);
    });
    this.#supervise(
      running.finally(() => {
        this.#hasLoopEnded = true;
      }),
    );
  }

  async #until(condition: () => boolean | Promise<boolean>): Promise<void> {
    const hasConverged = await poll(() => {
      if (this.#hasLoopEnded || this.#caller.signal.aborted || this.has("close")) throw new Interrupted();
      return condition();
    });
    if (hasConverged) return this.#use(undefined);
    throw new Error(`never converges: ${sourceOf(condition)}`);
  }

  #occupy(resource: string, lease: Held, share: number): void {
    // An acquire can still resolve from a response that was sent before the expiry.
    if (this.#expired?.signal.aborted === false || this.#isUndone) return;
    this.#holders = [...this.#holders, { resource, lease, share }].filter((holder) => isHeld(holder.lease));
    const total = this.#holders.reduce((sum, holder) => sum + (holder.resource === resource ? holder.share : 0), 0);
    if (total > 1) this.#options.violations.push(`too many holders of ${resource}`);
  }

  #checkDeleted(fencingToken: bigint): void {
    const { server, client, violations, hasLoggedError } = this.#options;
    if (client.state !== "connected" || this.#isUndone || (this.has("denial") && hasLoggedError())) return;
    const { id } = client.session;
    for (const { path, czxid, lifetime } of server.snapshot().znodes) {
      if (lifetime.kind === "ephemeral" && BigInt(lifetime.sessionId) === id && BigInt(czxid) === fencingToken) {
        violations.push(`release() resolves while ${path} exists`);
      }
    }
  }
}

function isHeld(lease: Held): boolean {
  try {
    lease.assertHeld();
    return true;
  } catch {
    return false;
  }
}

/** Listings mark a znode without read permission instead of rejecting. */
function isUnreadable(result: unknown): boolean {
  return [result].flat().some((entry) => (entry as { readonly unreadable?: true } | undefined)?.unreadable === true);
}

function codeOf(error: unknown): string {
  return (error as { readonly code?: string } | undefined)?.code ?? "";
}

export function describeError(error: unknown): string {
  const { outcome, suppressed } = error as { readonly outcome?: string; readonly suppressed?: unknown };
  if (suppressed !== undefined) return describeError(suppressed);
  const message = error instanceof Error ? error.message : String(error);
  return `${codeOf(error)}${outcome === undefined ? "" : ` (${outcome})`} ${message}`.trim();
}

/** The source text of an arrow function's body. */
export function sourceOf(call: object): string {
  return Function.prototype.toString
    .call(call)
    .replace(/^.*?=> /s, "")
    .replace(/\(0,\s*__vi\w+__\.(\w+)\)|__vi\w+__\./g, "$1")
    .replace(/\s+/g, " ")
    .slice(0, 70);
}
