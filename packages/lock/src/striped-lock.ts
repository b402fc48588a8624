import { deprecate } from "node:util";
import { type Client, InvalidArgumentError, type Lease } from "@quorate/core";
import { checkClient, checkOptions, defineOptions, joinPath, type OptionNames } from "@quorate/core/internal";
import { MultiLock } from "./multi-lock.ts";
import { type AcquireOptions, Mutex, type MutexOptions, mutexOptions } from "./mutex.ts";

export interface StripedLockOptions extends MutexOptions {
  /** The number of locks, 1 to 1,000,000. All clients that use the path must give the same number. */
  readonly stripes: number;
}

const stripedOptions: OptionNames<StripedLockOptions> = defineOptions({ ...mutexOptions.names, stripes: true });

const maxStripes = 1_000_000;

/** Node.js prints this warning once per process. */
const warnOfStripes = deprecate(
  () => {},
  "StripedLock is retired: use one Mutex for each key, in all processes at once. Servers remove the directories of unused locks.",
  "QUORATE_STRIPED_LOCK",
);

/**
 * A fixed number of mutexes for any number of keys: each key always has the same mutex, below `<path>/<number>`. Different keys may share one
 * and then wait for each other.
 *
 * Retired: use one `Mutex` for each key, in all processes at once. Servers remove the directories of unused locks.
 */
export class StripedLock {
  readonly path: string;
  readonly stripes: number;
  readonly #client: Client;
  readonly #options: MutexOptions;
  /** The mutexes used so far, by number. */
  readonly #locks = new Map<number, Mutex>();

  /** @throws InvalidArgumentError on a bad path or option */
  constructor(client: Client, path: string, options: StripedLockOptions) {
    checkClient(client, { op: "new StripedLock", path });
    warnOfStripes();
    checkOptions(options, stripedOptions, { op: "new StripedLock", path });
    const { stripes, ...others } = options;
    if (!Number.isInteger(stripes) || stripes < 1 || stripes > maxStripes) {
      const message = `stripes ${String(stripes)} is not a whole number within 1..${maxStripes}`;
      throw new InvalidArgumentError(message, { op: "lock", path });
    }
    this.path = path;
    this.stripes = stripes;
    this.#client = client;
    this.#options = others;
    // This reports a bad path or option at once.
    this.#lockAt(0);
  }

  /** The mutex of this key. */
  of(key: string): Mutex {
    return this.#lockAt(stripeOf(key, this.stripes));
  }

  /** The mutexes of all these keys together, each one once. Not reentrant: an owner that holds one of them waits for itself. */
  ofAll(keys: readonly string[]): MultiLock {
    const { reentrant: _, handOffs: __, ...options } = this.#options;
    return new MultiLock(this.#client, [...new Set(keys.map((key) => this.of(key).path))], options);
  }

  /** As `of(key).acquire()`. */
  acquire(key: string, options?: AcquireOptions): Promise<Lease> {
    return this.of(key).acquire(options);
  }

  /** As `of(key).tryAcquire()`. */
  tryAcquire(key: string, options?: AcquireOptions): Promise<Lease | undefined> {
    return this.of(key).tryAcquire(options);
  }

  /** As `of(key).run()`. */
  run<T>(key: string, body: (lease: Lease) => Promise<T> | T, options?: AcquireOptions): Promise<T> {
    return this.of(key).run(body, options);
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

/** FNV-1a over UTF-8, 32 bits. All versions and languages must compute the same number for ever. */
function stripeOf(key: string, stripes: number): number {
  let hash = 0x811c9dc5;
  for (const byte of Buffer.from(key)) hash = Math.imul(hash ^ byte, 0x01000193);
  return (hash >>> 0) % stripes;
}
