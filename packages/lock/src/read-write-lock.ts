import { type Client, type Lease, NoNodeError, QuorateError, type Session, type SuspendedPolicy } from "@quorate/core";
import {
  catchNoAuth,
  checkOptions,
  checkSequence,
  confirmSession,
  defineCallOptions,
  deleteOwnNode,
  joinPath,
  type LeasedResource,
  LinkedQueue,
  NodeLease,
  nodeName,
  type OptionNames,
  onAbort,
  sharePosition,
} from "@quorate/core/internal";
import {
  acquireLease,
  type CallOptions,
  retryAcrossSessions,
  retryOnConnectionLoss,
  sortContenders,
  type WaitQueue,
} from "@quorate/core/recipe";
import { contenderData, contendersIn, type LockContender } from "./contender.ts";
import { Lock, type LockOptions, lockOptions } from "./lock.ts";
import { OwnerScope, withOwner } from "./owner.ts";

/** A process that holds a read-write lock or waits for it. */
export interface ReadWriteContender extends LockContender {
  readonly mode: "read" | "write";
}

/**
 * A lock that many may hold for reading or one for writing, first come first served: a reader that comes after a waiting writer waits for that
 * writer. The layout is Curator's `InterProcessReadWriteLock`: `<path>/_c_<uuid>-__READ__<sequence>` and `-__WRIT__<sequence>`, ephemeral.
 *
 * An owner (the `owner` option, or the callback of this lock's `run()` until it settles) that holds a side may take it again, and a writer may also read. An owner that only
 * reads and asks to write gets an UpgradeRefusedError.
 */
export class ReadWriteLock {
  /** The directory of the lock's znodes. Made when needed, as a container if the servers support containers. */
  readonly path: string;
  readonly read: ReadLock;
  readonly write: WriteLock;
  readonly #client: Client;

  /** @throws InvalidArgumentError on a bad path or option */
  constructor(client: Client, path: string, options: LockOptions = {}) {
    checkOptions(options, lockOptions, { op: "new ReadWriteLock", path });
    this.path = path;
    this.#client = client;
    this.write = new WriteLock(client, path, options, () => this.read);
    this.read = new ReadLock(client, path, options, this.write);
  }

  /** The holders, by the state of the connected server: readers, or one writer. */
  async holders(callOptions: CallOptions = {}): Promise<ReadWriteContender[]> {
    const contenders = await this.#contenders(callOptions);
    return contenders.slice(0, holderCount(contenders));
  }

  /** The contenders that wait for the lock, the next one first. */
  async queue(callOptions: CallOptions = {}): Promise<ReadWriteContender[]> {
    const contenders = await this.#contenders(callOptions);
    return contenders.slice(holderCount(contenders));
  }

  async #contenders(callOptions: CallOptions): Promise<ReadWriteContender[]> {
    const contenders = await contendersIn(this.#client, writerLine(this.path), callOptions);
    return contenders.map((contender) => ({
      ...contender,
      mode: contender.path.includes(writeMarker, contender.path.lastIndexOf("/")) ? "write" : "read",
    }));
  }
}

/** Counts the contenders before the first writer. If a writer is first, counts it and its owner's further holds, which stand right behind it. */
function holderCount(contenders: readonly ReadWriteContender[]): number {
  const firstWriter = contenders.findIndex(({ mode }) => mode === "write");
  if (firstWriter !== 0) return firstWriter === -1 ? contenders.length : firstWriter;
  const others = contenders.slice(1).findIndex(({ path }) => !isBehind(path, contenders[0]?.path ?? ""));
  return others === -1 ? contenders.length : others + 1;
}

function isBehind(other: string, writer: string): boolean {
  return placeOf(other) === placeOf(writer);
}

export interface SideOptions extends CallOptions {
  /**
   * The owner that acquires; compared by identity. An owner that holds a side may hold it again, the owner of the write lock may also read, and
   * an owner that only reads may not write. Default the owner that the code runs as: see `runAsOwner()`.
   */
  readonly owner?: unknown;
}

const sideOptions: OptionNames<SideOptions> = defineCallOptions({ owner: true, signal: true, timeoutMs: true });

/** The readers' or the writers' side of a read-write lock. */
export abstract class Side<Held extends Lease = Lease> extends Lock<SideOptions, Held> {
  /** The holds of this side by owner. */
  readonly holds: OwnedHolds = new OwnedHolds();
  /** Shared by both sides. */
  readonly owners: OwnerScope;
  readonly #line: WaitQueue;
  readonly #subject: string;
  readonly #data: string;

  constructor(client: Client, line: WaitQueue, mode: "read" | "write", options: LockOptions, owners: OwnerScope) {
    super(client, line.directory, options, sideOptions, `${mode}-lock`);
    this.owners = owners;
    this.#line = line;
    this.#subject = `${mode} lock ${line.directory}`;
    this.#data = contenderData(options.id);
  }

  /** The body is the owner of this read-write lock until it settles. */
  override run<T>(body: (lease: Held) => Promise<T> | T, options: SideOptions = {}): Promise<T> {
    const owner = this.owners.ownerOf(options) ?? Symbol(`holder of ${this.path}`);
    return super.run((lease) => this.owners.run(owner, () => body(lease)), withOwner(options, owner));
  }

  /** Takes a hold of this side right behind another hold of the same owner, on this side or the other one. */
  async holdBehind(own: SessionHold, owner: unknown): Promise<NodeLease> {
    const { client, onSuspended, resource } = this;
    const onRelease = (): void => this.holds.remove(owner, lease);
    const [line, subject, data] = [this.#line, this.#subject, this.#data];
    const lease = await standBehind(own, { client, line, subject, resource, data, onSuspended, onRelease });
    this.holds.add(owner, { session: own.session, lease });
    return lease;
  }

  protected override get lines(): readonly WaitQueue[] {
    return [writerLine(this.path)];
  }

  protected override take(options: SideOptions, signal: AbortSignal | undefined): Promise<Held> {
    const owner = this.owners.ownerOf(options);
    return retryAcrossSessions(this.client, signal, (session) => this.hold(session, { owner, signal, waits: true }));
  }

  protected override async tryTake(options: SideOptions, signal: AbortSignal | undefined): Promise<Held | undefined> {
    const owner = this.owners.ownerOf(options);
    return this.hold(await this.client.whenConnected({ signal }), { owner, signal, waits: false });
  }

  /** @returns undefined if this side is taken and the caller does not wait, or if our znode was deleted meanwhile */
  protected abstract hold(session: Session, options: SideHoldOptions): Promise<Held | undefined>;

  protected async holdInLine(session: Session, options: SideHoldOptions): Promise<NodeLease | undefined> {
    const { owner, signal, waits } = options;
    const { onSuspended } = this;
    let lease: NodeLease | undefined;
    lease = await acquireLease(session, this.#line, {
      data: this.#data,
      subject: this.#subject,
      resource: this.resource,
      onSuspended,
      logger: this.client.logger,
      signal,
      waits,
      giveBack: (path) => {
        if (lease !== undefined) this.holds.remove(owner, lease);
        return deleteOwnNode(session, path);
      },
    });
    if (lease !== undefined) this.holds.add(owner, { session, lease });
    return lease;
  }
}

export interface SideHoldOptions {
  readonly owner: unknown;
  readonly signal: AbortSignal | undefined;
  readonly waits: boolean;
}

/**
 * The readers' side. Any number read together; a reader waits for the writers that lined up before it. The owner of the write lock may also
 * read, and may go on reading after it releases the write lock. An owner that reads may read again, even while others wait.
 */
export class ReadLock extends Side {
  readonly #write: WriteLock;

  constructor(client: Client, path: string, options: LockOptions, write: WriteLock) {
    super(client, readerLine(path), "read", options, write.owners);
    this.#write = write;
  }

  protected override async hold(session: Session, options: SideHoldOptions): Promise<Lease | undefined> {
    const { owner } = options;
    const own = this.#write.holds.of(owner) ?? this.holds.of(owner);
    return own?.session === session ? this.holdBehind(own, owner) : this.holdInLine(session, options);
  }
}

/** The lease of a writer. */
export interface WriteLease extends Lease {
  /**
   * Becomes a reader and lets no writer in between. Readers that wait only for this writer come in, and writers go on waiting. This releases the
   * write lease. The reader gets the writer's token.
   *
   * @throws LeaseLostError, ServerError; the write lease stays as it is then
   */
  downgrade(): Promise<Lease>;
}

/**
 * The writers' side. One writes at a time, and nobody reads meanwhile; a writer waits for all contenders that lined up before it. The owner of
 * the write lock may take it again.
 */
export class WriteLock extends Side<WriteLease> {
  readonly #read: () => Side;

  /** @param read the other side */
  constructor(client: Client, path: string, options: LockOptions, read: () => Side) {
    super(client, writerLine(path), "write", options, new OwnerScope());
    this.#read = read;
  }

  /** @throws UpgradeRefusedError */
  protected override async hold(session: Session, options: SideHoldOptions): Promise<WriteLease | undefined> {
    const { owner } = options;
    const own = this.holds.of(owner);
    if (own?.session === session) return this.#writeLease(session, await this.holdBehind(own, owner), owner);
    if (this.#read().holds.of(owner) !== undefined) {
      const message = `the owner of a read lock ${this.path} asked to write: it would wait for itself`;
      throw new UpgradeRefusedError(message, { op: "acquire", path: this.path });
    }
    const lease = await this.holdInLine(session, options);
    return lease && this.#writeLease(session, lease, owner);
  }

  #writeLease(session: Session, lease: NodeLease, owner: unknown): WriteLease {
    const downgrade = async (): Promise<Lease> => {
      const reader = await this.#read().holdBehind({ session, lease }, owner);
      await lease.release();
      return reader;
    };
    return Object.assign(lease, { downgrade });
  }
}

/** A lease and the session it was taken in. */
export interface SessionHold {
  readonly session: Session;
  readonly lease: NodeLease;
}

/** The holds of one side of a lock by owner. */
export class OwnedHolds {
  readonly #holds = new Map<unknown, LinkedQueue<SessionHold>>();
  readonly #byLease = new WeakMap<NodeLease, SessionHold>();

  of(owner: unknown): SessionHold | undefined {
    return this.#holds.get(owner)?.first;
  }

  /** Keeps the hold until it is lost or removed. */
  add(owner: unknown, hold: SessionHold): void {
    if (owner === undefined || hold.lease.signal.aborted) return;
    const holds = this.#holds.get(owner) ?? new LinkedQueue();
    holds.add(hold);
    this.#holds.set(owner, holds);
    this.#byLease.set(hold.lease, hold);
    onAbort(hold.lease.signal, () => this.remove(owner, hold.lease));
  }

  remove(owner: unknown, lease: NodeLease): void {
    const holds = this.#holds.get(owner);
    const hold = this.#byLease.get(lease);
    if (hold !== undefined) holds?.delete(hold);
    if (holds?.size === 0) this.#holds.delete(owner);
  }
}

export interface BehindOptions {
  readonly client: Client;
  /** The line of the new hold's side. */
  readonly line: WaitQueue;
  readonly subject: string;
  readonly resource: LeasedResource;
  readonly data: string;
  readonly onSuspended: SuspendedPolicy;
  /** Called when the hold is given back. */
  readonly onRelease: () => void;
}

/**
 * Takes a hold right behind another of the same owner and session, before all waiting contenders. The owner holds it at once, because nobody
 * stands between the two. It shares the other's token as it shares the place: contenders behind have greater ones.
 *
 * @throws LeaseLostError if the other hold was gone before this one existed
 */
async function standBehind(own: SessionHold, options: BehindOptions): Promise<NodeLease> {
  const { client, line, subject, resource, data, onSuspended, onRelease } = options;
  const { session, lease } = own;
  lease.assertHeld();
  const place = placeOf(lease.path);
  const prefix = line.marker + formatSequence(place);
  const unshare = sharePosition(session, line, place);
  const { path, stat } = await session
    .create(joinPath(line.directory, prefix), data, { mode: "ephemeral-sequential", protected: true })
    .catch((error: unknown) => {
      unshare();
      throw error instanceof NoNodeError ? lease.fence.gone(error) : error;
    });
  const remove = (): Promise<void> => deleteOwnNode(session, path).then(unshare);
  try {
    // This read follows the create, which proves that the other hold still existed by then.
    if ((await catchNoAuth(retryOnConnectionLoss(() => session.exists(lease.path)))) === undefined)
      throw lease.fence.gone();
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
    giveBack: () => {
      onRelease();
      return remove();
    },
  });
}

/** Curator's marks of readers and writers, which stand in one line. */
const readMarker = "__READ__";
const writeMarker = "__WRIT__";

/** A reader waits for the last writer before it. */
function readerLine(directory: string): WaitQueue {
  return { ...writerLine(directory), marker: readMarker, others: [writeMarker], waitsFor: writeMarker };
}

/** A writer waits for the contender right before it. */
function writerLine(directory: string): WaitQueue {
  return { directory, marker: writeMarker, others: [readMarker], handsPlacesOn: true, reportsSharedPlaces: true };
}

/** The sequence number that orders a contender. A further hold of an owner has the number of the first hold, as in Curator. */
function placeOf(path: string): number {
  return sortContenders([nodeName(path)], readMarker, writeMarker)[0]?.sequence ?? 0;
}

/** As the server does, with `%010d`. */
function formatSequence(sequence: number): string {
  return sequence < 0 ? `-${String(-sequence).padStart(9, "0")}` : String(sequence).padStart(10, "0");
}

/** The owner holds the lock for reading and asked to write, so it would wait for itself. Release the read lock first. */
export class UpgradeRefusedError extends QuorateError {
  static override readonly name: string = "UpgradeRefusedError";
  readonly code = "UPGRADE_REFUSED";
}
