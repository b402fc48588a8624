import type { Acl, Client, Session } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { allowedCodes, type CallKind } from "./contract.ts";
import type { Fault } from "./faults.ts";
import type { Call, Held, Scenario, Scene } from "./scenario.ts";
import type { Variant } from "./variants.ts";
import { poll, sleep } from "./virtual-time.ts";

/** Ends a round early, after an error that the contract allows. */
class Interrupted extends Error {}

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
}

/** Runs the rounds of a scenario, and checks each call against the contract. */
export class Stage {
  /** The fault that has been injected in this round. */
  injected: { readonly fault: Fault; readonly over: Promise<void> } | undefined;
  readonly pending = new Set<object>();
  readonly scene: Scene;
  readonly #options: StageOptions;
  #caller = new AbortController();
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
      waits: (call) => this.#call("waiting", call),
      reads: (call, check) => this.#read(call, check),
      writes: (call, applied) => this.#write(call, applied),
      cleans: async (call) => void (await this.#call("cleanup", call)),
      opens: async (call) => {
        const opened = await this.#call("waiting", call);
        this.#cleanups.push(() => this.#call("cleanup", () => opened.close()));
        return opened;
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
        if (this.injected?.fault.isPartition === true) await this.injected.over;
      },
      releases: async (lease) => {
        const wasHeld = isHeld(lease);
        await this.#call("cleanup", () => lease.release());
        if (wasHeld) this.#checkDeleted(lease.fencingToken);
      },
      meanwhile: (task) => {
        const { signal } = this.#ending;
        this.#supervise(
          this.#track(task, task({ signal })).catch((error: unknown) => {
            if (!signal.aborted || codeOf(error) !== "ABORTED") throw error;
          }),
        );
      },
      defer: (cleanup) => void this.#cleanups.push(cleanup),
    };
  }

  abort(): void {
    this.#caller.abort();
  }

  /** No client can know in time that an operator has expired its session, so its leases may overlap later ones. */
  forgetHolders(): void {
    this.#holders = [];
    const { client } = this.#options;
    if (client.serverVersion !== undefined) this.#expired = client.session;
  }

  /** Runs a round, ends its loops and tasks, and closes what it has opened. */
  async play(round: () => Promise<unknown>): Promise<void> {
    this.#caller = new AbortController();
    this.#ending = new AbortController();
    this.#hasLoopEnded = false;
    await round().catch((error: unknown) => this.#report(error));
    this.#ending.abort();
    this.#caller.abort();
    for (const cleanup of this.#cleanups.splice(0).toReversed()) {
      await cleanup().catch((error: unknown) => this.#report(error));
    }
    await Promise.all(this.#tasks.splice(0));
  }

  #report(error: unknown): void {
    if (!(error instanceof Interrupted)) this.#options.violations.push(describeError(error));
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

  async #call<T>(kind: CallKind, call: Call<Promise<T>>, source: object = call): Promise<T> {
    const { log, invoke, variant, scenario, violations } = this.#options;
    const { signal } = this.#caller;
    log(() => `call ${sourceOf(source)}`);
    try {
      const result = await this.#track(
        source,
        invoke(() => call({ signal })),
      );
      log(() => `resolved ${sourceOf(source)}`);
      return result;
    } catch (error) {
      if (error instanceof Interrupted) throw error;
      const description = `${sourceOf(source)} rejects with ${describeError(error)}`;
      log(() => description);
      const allowed =
        this.injected === undefined ? [] : allowedCodes(kind, this.injected.fault.effect, variant, scenario);
      const isAborted = kind !== "cleanup" && signal.aborted && codeOf(error) === "ABORTED";
      if (!isAborted && !allowed.includes(codeOf(error))) violations.push(description);
      throw new Interrupted(description, { cause: error });
    }
  }

  async #read<T>(call: Call<Promise<T>>, check: (result: T) => unknown): Promise<T> {
    const result = await this.#call("read", call);
    if (this.injected?.fault.effect === "denial" && isUnreadable(result)) throw new Interrupted();
    await check(result);
    return result;
  }

  async #write<T>(call: Call<Promise<T>>, applied: (() => Promise<boolean | number>) | undefined): Promise<T> {
    const check = async (outcome: string, expected: readonly number[]): Promise<void> => {
      const times = applied === undefined ? undefined : Number(await applied());
      if (times === undefined || expected.includes(times)) return;
      this.#options.violations.push(`${sourceOf(call)} ${outcome}, but the server applied it ${times} times`);
    };
    const result = await this.#call("write", call).catch(async (error: Interrupted) => {
      // A write that continues in the background shows only after the fault.
      await this.injected?.over;
      await sleep(3_000);
      const { outcome } = error.cause as { readonly outcome?: string };
      await check(`rejects with ${codeOf(error.cause)} and outcome ${outcome}`, outcome === "unknown" ? [0, 1] : [0]);
      throw error;
    });
    await check("resolves", [1]);
    return result;
  }

  #loop(source: object, call: Call<Promise<unknown>>): void {
    const { signal } = this.#caller;
    const running = this.#call("waiting", call, source).then(() => {
      if (signal.aborted || this.injected?.fault.effect === "close") return;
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
      const isClosed = this.injected?.fault.effect === "close";
      if (this.#hasLoopEnded || this.#caller.signal.aborted || isClosed) throw new Interrupted();
      return condition();
    });
    if (hasConverged) return;
    throw new Error(`never converges: ${sourceOf(condition)}`);
  }

  #occupy(resource: string, lease: Held, share: number): void {
    // An acquire can still resolve from a response that was sent before the expiry.
    if (this.#expired?.signal.aborted === false) return;
    this.#holders = [...this.#holders, { resource, lease, share }].filter((holder) => isHeld(holder.lease));
    const total = this.#holders.reduce((sum, holder) => sum + (holder.resource === resource ? holder.share : 0), 0);
    if (total > 1) this.#options.violations.push(`too many holders of ${resource}`);
  }

  #checkDeleted(fencingToken: bigint): void {
    const { server, client, violations, hasLoggedError } = this.#options;
    if (client.state !== "connected" || (this.injected?.fault.effect === "denial" && hasLoggedError())) return;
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
