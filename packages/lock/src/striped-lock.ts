import { deprecate } from "node:util";
import { type Client, type Lease } from "@quorate/core";
import {
  checkClient,
  checkInteger,
  checkOptions,
  defineOptions,
  joinPath,
  type OptionNames,
} from "@quorate/core/internal";
import type { LockRunOptions } from "./lock.ts";
import { MultiLock } from "./multi-lock.ts";
import { type AcquireOptions, type MutexOptions, mutexOptions } from "./mutex/options.ts";
import { Mutex } from "./mutex.ts";

/** @deprecated Use one `Mutex` per key, with {@link MutexOptions}. */
export interface StripedLockOptions extends MutexOptions {
  /** The number of mutexes, from 1 to 1,000,000. All clients that use the path must pass the same number. */
  readonly stripes: number;
}

// oxlint-disable-next-line typescript/no-deprecated -- it is still supported
const stripedOptions: OptionNames<StripedLockOptions> = defineOptions({ ...mutexOptions.names, stripes: true });

const maxStripes = 1_000_000;

/** Node.js prints this warning once per process. */
const warnDeprecated = deprecate(
  () => {},
  "StripedLock is deprecated: use one Mutex per key, and switch all processes together. Servers delete the directories of unused locks.",
  "QUORATE_STRIPED_LOCK",
);

/**
 * Maps any number of keys onto a fixed number of mutexes at `<path>/<number>`. A key always maps to the same mutex.
 * Different keys may share a mutex, and then block each other.
 *
 * @deprecated Use one `Mutex` per key, and switch all processes together. Servers delete the directories of unused
 *   locks.
 */
export class StripedLock {
  readonly path: string;
  readonly stripes: number;
  readonly #client: Client;
  readonly #options: MutexOptions;
  /** The mutexes used so far, by number. */
  readonly #locks = new Map<number, Mutex>();

  /** @throws InvalidArgumentError if the path or an option is invalid */
  // oxlint-disable-next-line typescript/no-deprecated -- it is still supported
  constructor(client: Client, path: string, options: StripedLockOptions) {
    checkClient(client, { op: "new StripedLock", path });
    warnDeprecated();
    checkOptions(options, stripedOptions, { op: "new StripedLock", path });
    const { stripes, ...others } = options;
    checkInteger("stripes", stripes, { min: 1, max: maxStripes }, { op: "lock", path });
    this.path = path;
    this.stripes = stripes;
    this.#client = client;
    this.#options = others;
    // Creating the first mutex validates the path and the options.
    this.#lockAt(0);
  }

  /** Returns the mutex for this key. */
  of(key: string): Mutex {
    return this.#lockAt(stripeOf(key, this.stripes));
  }

  /**
   * Returns a multi-lock over the distinct mutexes of these keys. It is not reentrant: an owner that already holds one
   * of them deadlocks. `maxPending` does not apply to it.
   */
  ofAll(keys: readonly string[]): MultiLock {
    const { reentrant: _, handOffs: __, maxPending: ___, ...options } = this.#options;
    return new MultiLock(this.#client, [...new Set(keys.map((key) => this.of(key).path))], options);
  }

  /** Short for `of(key).acquire()`. */
  acquire(key: string, options?: AcquireOptions): Promise<Lease> {
    return this.of(key).acquire(options);
  }

  /** Short for `of(key).tryAcquire()`. */
  tryAcquire(key: string, options?: AcquireOptions): Promise<Lease | undefined> {
    return this.of(key).tryAcquire(options);
  }

  /** Short for `of(key).run()`. */
  run<T>(
    key: string,
    callback: (lease: Lease) => Promise<T> | T,
    options?: AcquireOptions & LockRunOptions,
  ): Promise<T> {
    return this.of(key).run(callback, options);
  }

  #lockAt(stripe: number): Mutex {
    const known = this.#locks.get(stripe);
    if (known !== undefined) return known;
    const digits = String(maxStripes - 1).length;
    const lock = new Mutex(this.#client, joinPath(this.path, String(stripe).padStart(digits, "0")), this.#options);
    this.#locks.set(stripe, lock);
    return lock;
  }
}

/**
 * 32-bit FNV-1a over UTF-8. This must never change, because all versions and languages must compute the same stripe.
 */
function stripeOf(key: string, stripes: number): number {
  let hash = 0x811c9dc5;
  for (const byte of Buffer.from(key)) hash = Math.imul(hash ^ byte, 0x01000193);
  return (hash >>> 0) % stripes;
}
