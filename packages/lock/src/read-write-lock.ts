import {
  type Client,
  type Created,
  type Lease,
  NoNodeError,
  QuorateError,
  type Session,
  type SuspendedPolicy,
} from "@quorate/core";
import {
  attemptWhenConnected,
  checkOptions,
  checkSequence,
  confirmSession,
  defineCallOptions,
  hasTimedOut,
  joinPath,
  type LeasedResource,
  LinkedQueue,
  leaseStatus,
  nodeName,
  type OptionNames,
  onceAborted,
  peek,
  sharePosition,
  type TimeoutExtension,
  znodeExists,
} from "@quorate/core/internal";
import {
  acquireLease,
  type CallOptions,
  deleteOwnNode,
  NodeLease,
  retryAcrossSessions,
  retryInSession,
  sortContenders,
  type WaitQueue,
} from "@quorate/core/recipe";
import { contenderData, type LockContender, readContenders } from "./contender.ts";
import { Lock, type LockOptions, type LockRunOptions, lockOptions } from "./lock.ts";
import { isLostWithZnode, OwnerScope, withOwner } from "./owner.ts";
import { OwnerAcquisitions } from "./owner-acquisitions.ts";

/** A process that holds a read-write lock or waits for it. */
export interface ReadWriteContender extends LockContender {
  readonly mode: "read" | "write";
}

/**
 * A fair distributed lock for many readers or one writer. A reader that arrives after a waiting writer waits for that
 * writer.
 *
 * Contenders are the ephemeral znodes `<path>/_c_<uuid>-__READ__<sequence>` and `-__WRIT__<sequence>`, as in Curator's
 * `InterProcessReadWriteLock`.
 *
 * Both locks are reentrant for an owner: the `owner` option, or the callback of this lock's `run()` until it settles. A
 * writer may also acquire the read lock, and concurrent calls of one owner share the lock. A reader that tries to
 * acquire the write lock gets an UpgradeRefusedError.
 *
 * @example
 * ```ts
 * const lock = new ReadWriteLock(client, "/locks/catalogue");
 * const { data } = await lock.read.run(() => client.get("/catalogue"));
 * await lock.write.run((lease) => lease.transaction().set("/catalogue", "new").commit());
 * ```
 */
export class ReadWriteLock {
  /** The directory of the lock's znodes. It is created on demand, as a container if the servers support containers. */
  readonly path: string;
  readonly read: ReadLock;
  readonly write: WriteLock;
  readonly #client: Client;

  /** @throws InvalidArgumentError if the path or an option is invalid */
  constructor(client: Client, path: string, options: LockOptions = {}) {
    checkOptions(options, lockOptions, { op: "new ReadWriteLock", path });
    this.path = path;
    this.#client = client;
    this.write = new WriteLock(client, path, options, () => this.read);
    this.read = new ReadLock(client, path, options, this.write);
  }

  /** Returns the holders according to the connected server: any number of readers, or one writer. */
  async holders(options: CallOptions = {}): Promise<ReadWriteContender[]> {
    const contenders = await this.#contenders(options);
    return contenders.slice(0, holderCount(contenders));
  }

  /** Returns the waiting contenders in order. */
  async queue(options: CallOptions = {}): Promise<ReadWriteContender[]> {
    const contenders = await this.#contenders(options);
    return contenders.slice(holderCount(contenders));
  }

  async #contenders(options: CallOptions): Promise<ReadWriteContender[]> {
    const contenders = await readContenders(this.#client, writerQueue(this.path), options);
    return contenders.map((contender) => ({
      ...contender,
      mode: contender.path.includes(writeMarker, contender.path.lastIndexOf("/")) ? "write" : "read",
    }));
  }
}

/**
 * Counts the contenders before the first writer. If a writer is first, counts it and the nested holds that directly
 * follow it.
 */
function holderCount(contenders: readonly ReadWriteContender[]): number {
  const firstWriter = contenders.findIndex(({ mode }) => mode === "write");
  if (firstWriter !== 0) return firstWriter === -1 ? contenders.length : firstWriter;
  const nestedCount = contenders.slice(1).findIndex(({ path }) => !hasSameSequence(path, contenders[0]?.path ?? ""));
  return nestedCount === -1 ? contenders.length : nestedCount + 1;
}

function hasSameSequence(other: string, writer: string): boolean {
  return sequenceOf(other) === sequenceOf(writer);
}

export interface ReadWriteAcquireOptions extends CallOptions {
  /**
   * The owner that acquires the lock, compared by identity. An owner may acquire a lock that it already holds, and a
   * writer may also read. A reader may not upgrade to the write lock. Default: the current owner; see `runAsOwner()`.
   */
  readonly owner?: unknown;
}

const acquireOptions: OptionNames<ReadWriteAcquireOptions> = defineCallOptions({
  owner: true,
  signal: true,
  timeoutMs: true,
});

/** What the read lock and the write lock know about each other's owners. */
interface SharedByModes {
  readonly acquisitions: OwnerAcquisitions;
  readonly holds: OwnedHolds[];
}

/** The base class of the read lock and the write lock. */
export abstract class ModeLock<Held extends Lease = Lease> extends Lock<ReadWriteAcquireOptions, Held> {
  /** The holds in this mode, by owner. */
  readonly holds: OwnedHolds = new OwnedHolds();
  /** Shared by the read lock and the write lock. */
  readonly owners: OwnerScope;
  readonly #shared: SharedByModes;
  readonly #queue: WaitQueue;
  readonly #subject: string;
  readonly #data: string;

  /** @param other the lock of the other mode, if it was constructed first */
  constructor(client: Client, queue: WaitQueue, mode: "read" | "write", options: LockOptions, other?: ModeLock) {
    super(client, queue.directory, options, acquireOptions, `${mode}-lock`);
    this.owners = other?.owners ?? new OwnerScope();
    this.#shared = other === undefined ? { acquisitions: new OwnerAcquisitions(), holds: [] } : other.#shared;
    this.#shared.holds.push(this.holds);
    this.#queue = queue;
    this.#subject = `${mode} lock ${queue.directory}`;
    this.#data = contenderData(options.id);
  }

  /** Like `Lock.run()`. The callback owns this read-write lock until it settles. */
  override run<T>(
    callback: (lease: Held) => Promise<T> | T,
    options: ReadWriteAcquireOptions & LockRunOptions = {},
  ): Promise<T> {
    if (options === null) return super.run(callback, options);
    const owner = this.owners.ownerOf(options) ?? Symbol(`holder of ${this.path}`);
    return super.run((lease) => this.owners.run(owner, lease, callback), withOwner(options, owner));
  }

  /** Creates a nested hold in this mode, directly after a hold of the same owner in either mode. */
  holdNested(own: SessionHold, owner: unknown): Promise<NodeLease> {
    // oxlint-disable-next-line typescript/no-deprecated -- an application may have overridden the old name
    const holding = this.holdBehind(own, owner);
    own.lease.keepUntil(holding);
    return holding;
  }

  /** @deprecated Use `holdNested()`. */
  async holdBehind(own: SessionHold, owner: unknown): Promise<NodeLease> {
    const { client, onSuspended, resource } = this;
    const onRelease = (): void => this.holds.remove(owner, lease);
    const [queue, subject, data] = [this.#queue, this.#subject, this.#data];
    const lease = await createNestedHold(own, { client, queue, subject, resource, data, onSuspended, onRelease });
    this.holds.add(owner, { session: own.session, lease });
    return lease;
  }

  protected override take(
    options: ReadWriteAcquireOptions,
    signal: AbortSignal | undefined,
    extension?: TimeoutExtension,
  ): Promise<Held> {
    const owner = this.owners.ownerOf(options);
    return this.owners.acquire(owner, () =>
      retryAcrossSessions(this.client, signal, (session) =>
        this.#attempt(session, { owner, signal, waits: true, extension }),
      ),
    );
  }

  protected override tryTake(
    options: ReadWriteAcquireOptions,
    signal: AbortSignal | undefined,
  ): Promise<Held | undefined> {
    const owner = this.owners.ownerOf(options);
    return this.owners.acquire(owner, () =>
      attemptWhenConnected(this.client, signal, (session) => this.#attempt(session, { owner, signal, waits: false })),
    );
  }

  /** Calls `hold()`, after the owner's earlier acquisition has ended. */
  #attempt(session: Session, options: ModeAttemptOptions): Promise<Held | undefined> {
    const { owner, signal, waits } = options;
    const { acquisitions, holds } = this.#shared;
    const ownLeases = (): NodeLease[] => holds.flatMap((mode) => mode.of(owner)?.lease ?? []);
    const acquire = (): Promise<Held | undefined> => {
      // A hold that is being released cannot be shared, but the nested holds that delay its release can.
      const releasing = ownLeases()
        .find((lease) => peek(() => leaseStatus(lease)) === "released")
        ?.[Symbol.asyncDispose]();
      return releasing?.then(() => this.#attempt(session, options)) ?? this.hold(session, options);
    };
    // A try cannot deadlock, so a try to read need not fail because the owner's other read is in flight.
    if (owner === undefined || (!waits && acquisitions.isWaiting(owner))) return acquire();
    const isHeld = (): boolean => ownLeases().length > 0;
    return acquisitions.run(owner, { signal, waits, isHeld, enter: acquire, acquire });
  }

  protected override get waitQueues(): readonly WaitQueue[] {
    return [writerQueue(this.path)];
  }

  /**
   * Tries to acquire the lock in one session.
   *
   * @returns undefined if the lock is taken and `waits` is false, or if another client deleted the znode
   */
  protected abstract hold(session: Session, options: ModeAttemptOptions): Promise<Held | undefined>;

  /** Enqueues a new contender, and waits for the contenders that block it. */
  protected enqueueAndHold(session: Session, options: ModeAttemptOptions): Promise<NodeLease | undefined> {
    // oxlint-disable-next-line typescript/no-deprecated -- an application may have overridden the old name
    return this.holdInLine(session, options);
  }

  /** @deprecated Use `enqueueAndHold()`. */
  protected async holdInLine(session: Session, options: ModeAttemptOptions): Promise<NodeLease | undefined> {
    const { owner, signal, waits, extension } = options;
    const { onSuspended } = this;
    let lease: NodeLease | undefined;
    lease = await acquireLease(session, this.#queue, {
      data: this.#data,
      subject: this.#subject,
      resource: this.resource,
      onSuspended,
      logger: this.client.logger,
      signal,
      waits,
      extension,
      release: (_, path) => {
        if (lease !== undefined) this.holds.remove(owner, lease);
        return deleteOwnNode(session, path);
      },
    });
    if (lease !== undefined) this.holds.add(owner, { session, lease });
    return lease;
  }
}

export interface ModeAttemptOptions {
  readonly owner: unknown;
  readonly signal: AbortSignal | undefined;
  readonly waits: boolean;
  readonly extension?: TimeoutExtension | undefined;
}

/**
 * The read lock. Any number of readers hold it together, and a reader waits only for earlier writers. The owner of the
 * write lock may also read, and may continue to read after it releases the write lock. A reader may acquire the read
 * lock again even while writers are waiting.
 */
export class ReadLock extends ModeLock {
  readonly #write: WriteLock;

  constructor(client: Client, path: string, options: LockOptions, write: WriteLock) {
    super(client, readerQueue(path), "read", options, write);
    this.#write = write;
  }

  protected override async hold(session: Session, options: ModeAttemptOptions): Promise<Lease | undefined> {
    const { owner } = options;
    const own = this.#write.holds.of(owner) ?? this.holds.of(owner);
    return own?.session === session ? this.holdNested(own, owner) : this.enqueueAndHold(session, options);
  }
}

/** The lease of a writer. */
export interface WriteLease extends Lease {
  /**
   * Atomically exchanges the write lock for a read lock, and releases this lease. Readers that were waiting only for
   * this writer proceed, and other writers keep waiting. The read lease has the same fencing token.
   *
   * @throws LeaseLostError, ServerError; the write lease is then unchanged
   */
  downgrade(): Promise<Lease>;
}

/**
 * The write lock. It excludes all other writers and readers, and a writer waits for all earlier contenders. Its owner
 * may acquire it again.
 */
export class WriteLock extends ModeLock<WriteLease> {
  readonly #read: () => ModeLock;

  /** @param read returns the read lock, which is constructed later */
  constructor(client: Client, path: string, options: LockOptions, read: () => ModeLock) {
    super(client, writerQueue(path), "write", options);
    this.#read = read;
  }

  /** @throws UpgradeRefusedError */
  protected override async hold(session: Session, options: ModeAttemptOptions): Promise<WriteLease | undefined> {
    const { owner } = options;
    const own = this.holds.of(owner);
    if (own?.session === session) return this.#writeLease(session, await this.holdNested(own, owner), owner);
    if (this.#read().holds.of(owner) !== undefined) {
      const message = `cannot acquire the write lock ${this.path} while the same owner holds the read lock: it would deadlock`;
      throw new UpgradeRefusedError(message, { op: "acquire", path: this.path });
    }
    const lease = await this.enqueueAndHold(session, options);
    return lease && this.#writeLease(session, lease, owner);
  }

  #writeLease(session: Session, lease: NodeLease, owner: unknown): WriteLease {
    const downgrade = async (): Promise<Lease> => {
      const reader = await this.#read().holdNested({ session, lease }, owner);
      await lease.release();
      return reader;
    };
    return Object.assign(lease, { downgrade });
  }
}

/** A lease and the session that it belongs to. */
export interface SessionHold {
  readonly session: Session;
  readonly lease: NodeLease;
}

/** The holds on a read lock or a write lock, by owner. */
export class OwnedHolds {
  readonly #holds = new Map<unknown, LinkedQueue<SessionHold>>();
  readonly #byLease = new WeakMap<NodeLease, SessionHold>();

  /** Ignores a hold of an ended session, and one that only remains so that its callback can stop after `runTimeoutMs`. */
  of(owner: unknown): SessionHold | undefined {
    return this.#holds.get(owner)?.find(({ lease, session }) => !session.signal.aborted && !hasTimedOut(lease));
  }

  /**
   * Records a hold until it is released or lost. A lost hold whose znode still exists stays recorded, so that the
   * owner's next acquisition fails instead of waiting for that znode.
   */
  add(owner: unknown, hold: SessionHold): void {
    if (owner === undefined) return;
    const holds = this.#holds.get(owner) ?? new LinkedQueue();
    holds.add(hold);
    this.#holds.set(owner, holds);
    this.#byLease.set(hold.lease, hold);
    onceAborted(hold.lease.signal, () => {
      if (!isLostWithZnode(hold.lease, hold.session)) this.remove(owner, hold.lease);
    });
  }

  remove(owner: unknown, lease: NodeLease): void {
    const holds = this.#holds.get(owner);
    const hold = this.#byLease.get(lease);
    if (hold !== undefined) holds?.delete(hold);
    if (holds?.size === 0) this.#holds.delete(owner);
  }
}

export interface NestedHoldOptions {
  readonly client: Client;
  /** The wait queue for the new hold's mode. */
  readonly queue: WaitQueue;
  readonly subject: string;
  readonly resource: LeasedResource;
  readonly data: string;
  readonly onSuspended: SuspendedPolicy;
  /** Called when the hold is released. */
  readonly onRelease: () => void;
}

/**
 * Creates a znode that sorts directly after another hold of the same owner and session, ahead of all waiters. No
 * contender is between the two, so the new hold is granted immediately. It shares the other hold's position and fencing
 * token, so later contenders still have higher tokens.
 *
 * @throws LeaseLostError if the other hold was lost before the new znode was created
 */
async function createNestedHold(own: SessionHold, options: NestedHoldOptions): Promise<NodeLease> {
  const { client, queue, subject, resource, data, onSuspended, onRelease } = options;
  const { session, lease } = own;
  lease.assertHeld();
  const sequence = sequenceOf(lease.path);
  const prefix = queue.marker + formatSequence(sequence);
  const unshare = sharePosition(session, queue, sequence);
  let created: Created;
  // No closure here may refer to `lease`: each hold would retain the previous one for as long as the holds overlap.
  try {
    created = await retryInSession(session, () =>
      session.create(joinPath(queue.directory, prefix), data, { mode: "ephemeral-sequential", protected: true }),
    );
  } catch (error) {
    unshare();
    throw error instanceof NoNodeError ? lease.fence.gone(error) : error;
  }
  const { path, stat } = created;
  const remove = (): Promise<void> => deleteOwnNode(session, path).then(unshare);
  try {
    // If the other hold's znode was deleted before the create, a waiter may have the lock by now. This read follows the
    // create, so it detects that case.
    if (!(await znodeExists(session, lease.path))) throw lease.fence.gone();
    await checkSequence(session, { path, sequence: Number(path.slice(path.lastIndexOf(prefix) + prefix.length)) });
    await confirmSession(session);
  } catch (error) {
    await remove();
    throw error;
  }
  return new NodeLease({
    session,
    path,
    czxid: stat.czxid,
    fencingToken: lease.fencingToken,
    subject,
    resource,
    onSuspended,
    logger: client.logger,
    release: () => {
      onRelease();
      return remove();
    },
  });
}

/** Curator's markers for readers and writers, which share one wait queue. */
const readMarker = "__READ__";
const writeMarker = "__WRIT__";

/** A reader waits for the nearest earlier writer. */
function readerQueue(directory: string): WaitQueue {
  return { ...writerQueue(directory), marker: readMarker, others: [writeMarker], waitsFor: writeMarker };
}

/** A writer waits for its immediate predecessor. */
function writerQueue(directory: string): WaitQueue {
  return { directory, marker: writeMarker, others: [readMarker], sharesPositions: true, reportsSharedPositions: true };
}

/**
 * The sequence number that orders a contender. A nested hold has the number of its owner's first hold, as in Curator.
 */
function sequenceOf(path: string): number {
  return sortContenders([nodeName(path)], readMarker, writeMarker)[0]?.sequence ?? 0;
}

/** Formats the number as the server does, with `%010d`. */
function formatSequence(sequence: number): string {
  return sequence < 0 ? `-${String(-sequence).padStart(9, "0")}` : String(sequence).padStart(10, "0");
}

/**
 * An owner that holds the read lock tried to acquire the write lock, which would deadlock. Release the read lock first.
 */
export class UpgradeRefusedError extends QuorateError {
  static override readonly name: string = "UpgradeRefusedError";
  readonly code = "UPGRADE_REFUSED";
}
