import { AsyncLocalStorage } from "node:async_hooks";
import { Inject } from "@nestjs/common";
import { type Client, InvalidArgumentError, type Lease } from "@quorate/core";
import { checkOptions, defineOptions, type OptionNames, validatePath } from "@quorate/core/internal";
import { type ExclusiveLockOptions, Mutex } from "@quorate/lock";
import { eagerResult, instanceMethod, methodName } from "./method.ts";
import { RunningCalls } from "./running-calls.ts";

export interface WithLockOptions extends ExclusiveLockOptions {
  /**
   * Milliseconds that a call waits for the lock before it rejects with TimeoutError. It does not limit the method
   * itself. Default: no timeout.
   */
  readonly timeoutMs?: number | undefined;
}

const withLockOptions: OptionNames<WithLockOptions> = defineOptions({
  timeoutMs: true,
  id: true,
  onSuspended: true,
  lockDelayMs: true,
  extraLockPatterns: true,
  admit: true,
});

/** The token of an application's LockRunner, and the property that holds it. Nest shows the description if the module is missing. */
export const lockRunner: unique symbol = Symbol("QuorateModule.forRoot(), for @WithLock()");

/**
 * Runs each call of the method under a `Mutex`. The method becomes asynchronous; `currentLease()` returns its lease. A call from inside a method
 * that holds the same path does not wait: the lock is reentrant.
 *
 * The call rejects as `Mutex.run()` does: with the method's error, with LeaseLostError if the lock was lost before the method ended, with
 * TimeoutError, and with AbortedError if it is still waiting at the end of shutdown.
 *
 * @param path the lock's path, or a function that computes it from the method's arguments
 * @throws InvalidArgumentError on an invalid path or an unknown option
 */
export function WithLock(
  path: string | ((...args: never[]) => string),
  options: WithLockOptions = {},
): MethodDecorator {
  if (typeof path !== "function") validatePath(path, "WithLock");
  checkOptions(options, withLockOptions, { op: "WithLock" });
  return (target, key, descriptor: PropertyDescriptor) => {
    const method = instanceMethod("WithLock", target, key, descriptor);
    const name = methodName(target, key);
    async function locked(
      this: { readonly [lockRunner]?: LockRunner } | undefined,
      ...args: never[]
    ): Promise<unknown> {
      const runner = this?.[lockRunner];
      if (runner === undefined) {
        const message = `${name} has @WithLock() and must be called on an instance that Nest provides, after its constructor`;
        throw new InvalidArgumentError(message, { op: "WithLock" });
      }
      const call = async (): Promise<unknown> => eagerResult(name, await method.apply(this, args));
      return runner.run(name, typeof path === "function" ? path(...args) : path, options, call);
    }
    // Decorators such as @Get() store their metadata on the function, and Nest and Swagger read its name.
    for (const metadataKey of Reflect.getOwnMetadataKeys(method)) {
      Reflect.defineMetadata(metadataKey, Reflect.getOwnMetadata(metadataKey, method), locked);
    }
    descriptor.value = Object.defineProperties(locked, {
      name: { value: method.name },
      length: { value: method.length },
    });
    // Property injection gives each instance, of any scope, the client of its own application.
    if (Reflect.hasMetadata(lockRunner, target)) return;
    Reflect.defineMetadata(lockRunner, true, target);
    Inject(lockRunner)(target, lockRunner);
  };
}

/** A running call of a method with `@WithLock()`. */
interface Hold {
  readonly runner: LockRunner;
  readonly mutex: Mutex;
  readonly lease: Lease;
  /** False after the method has settled. Timers and promises that it started keep the asynchronous context longer. */
  isRunning: boolean;
}

/** The enclosing calls, the innermost last. */
const holds = new AsyncLocalStorage<readonly Hold[]>();

/**
 * The lease of the innermost enclosing method with `@WithLock()`. Work that outlives the method gets the released lease, whose `assertHeld()`
 * throws.
 *
 * @throws InvalidArgumentError outside such a method
 */
export function currentLease(): Lease {
  const hold = holds.getStore()?.at(-1);
  if (hold !== undefined) return hold.lease;
  throw new InvalidArgumentError("currentLease() must be called inside a method with @WithLock()", {
    op: "currentLease",
  });
}

/** Runs the methods with `@WithLock()` of one application. */
export class LockRunner {
  readonly calls: RunningCalls = new RunningCalls();
  readonly #client: Client;
  /** One controller for each call: a shared signal would collect a listener for each waiting call. */
  readonly #waiting = new Set<AbortController>();

  constructor(client: Client) {
    this.#client = client;
  }

  /** Serves an instance from `useFactory` or `useValue`, into which Nest injects no properties. */
  attachTo(instance: object): void {
    if (Reflect.hasMetadata(lockRunner, instance)) Object.assign(instance, { [lockRunner]: this });
  }

  async run(name: string, path: string, options: WithLockOptions, call: () => Promise<unknown>): Promise<unknown> {
    const { timeoutMs, ...mutexOptions } = options;
    const outer = holds.getStore()?.filter(({ isRunning }) => isRunning) ?? [];
    // Reentrancy counts for each Mutex object, so a nested call uses the object of the enclosing call.
    const enclosing = outer.find((hold) => hold.runner === this && hold.mutex.path === path);
    enclosing?.lease.assertHeld();
    const mutex = enclosing?.mutex ?? new Mutex(this.#client, path, { ...mutexOptions, reentrant: true });
    const waiting = new AbortController();
    const callback = (lease: Lease): Promise<unknown> => {
      this.#waiting.delete(waiting);
      const hold: Hold = { runner: this, mutex, lease, isRunning: true };
      return holds.run([...outer, hold], call).finally(() => {
        hold.isRunning = false;
      });
    };
    this.#waiting.add(waiting);
    try {
      return await this.calls.track(name, mutex.run(callback, { timeoutMs, signal: waiting.signal }));
    } finally {
      this.#waiting.delete(waiting);
    }
  }

  /** Rejects the calls that are waiting for their locks with AbortedError. */
  abortWaiting(): void {
    for (const waiting of this.#waiting) waiting.abort(new Error("the application is shutting down"));
  }
}
