import type { Data } from "../arguments/arguments.ts";
import { soon } from "../async/promises.ts";
import type { Logger } from "../diagnostics/logger.ts";
import type { LeasedResource } from "../diagnostics/tracing.ts";
import { ignoreNoNode } from "../errors/server-errors.ts";
import type { Created } from "../operations/znode-types.ts";
import { ephemeralBytes } from "../session/ephemeral-ledger.ts";
import { batched, coreOf, type Session } from "../session/session.ts";
import { joinPath, nodeName } from "../znode/path.ts";
import { admissionOf, admissionShares, type Slot } from "./admission.ts";
import { DeletionWatch, waitForDeletion } from "./deletion-watch.ts";
import { catchNoAuth, confirmSession, isSessionConfirmed, retryOnConnectionLoss } from "./in-session.ts";
import { deleteOwnNode, NodeLease, type SuspendedPolicy } from "./lease.ts";
import { type OwnContender, OwnContenders, type Predecessor } from "./own-contenders.ts";
import { checkSequence, isJustWrapped } from "./sequence-counter.ts";

export interface AcquireLeaseOptions extends EnqueueOptions {
  /** The held resource, for messages: such as `lock /locks/orders`. */
  readonly subject: string;
  /** The held resource, for diagnostics. Default none: subscribers do not hear of leases that a recipe needs for itself. */
  readonly resource?: LeasedResource | undefined;
  readonly onSuspended: SuspendedPolicy;
  readonly logger: Logger;
  /** Ends the wait. */
  readonly signal?: AbortSignal | undefined;
  /** Whether to wait for contenders that are ahead. Default true. */
  readonly waits?: boolean | undefined;
  /** Called if others are ahead. There is no place if `waits` is false and they wait locally. */
  readonly onWait?: ((place?: ContenderNode) => void) | undefined;
  /** Called if nobody is ahead, with the names in the line. */
  readonly onFirst?: ((names: readonly string[]) => void) | undefined;
  /** Whether to watch the holder's znode from its first moment on. Default: a lease that lasts gets its watch after 100 ms. */
  readonly isLong?: boolean | undefined;
  /** Gives the lease back, by the holder's path. Default: deletes the znode. */
  readonly giveBack?: ((path: string) => Promise<void>) | undefined;
}

/**
 * Lines up, waits for its turn, and returns the lease. In any other case it leaves nothing behind. While the session's ephemeral paths are near
 * their limit, it waits locally before it creates its znode.
 *
 * @returns undefined if someone else deleted its znode, and with `waits: false` if others are ahead
 * @throws the session's end, the signal's reason, or the server's refusal
 */
export async function acquireLease(
  session: Session,
  line: WaitQueue,
  options: AcquireLeaseOptions,
): Promise<NodeLease | undefined> {
  const { waits = true, signal, subject, onSuspended, logger, giveBack } = options;
  const key = keyOf(line);
  const bytes = contenderBytes(session, line.directory, options.name ?? line.marker);
  const request = { key, bytes, isShared: line.waitsFor !== undefined || line.blocker !== undefined };
  const admission = admissionOf(session);
  const admitted = waits ? admission.enter(request, signal) : admission.tryEnter(request);
  if (admitted === undefined) {
    options.onWait?.();
    return undefined;
  }
  const slot = admitted instanceof Promise ? await admitted : admitted;
  const place = await createContender(session, line, options, { key, slot, needsNames: options.onFirst !== undefined });
  const { path, czxid } = place;
  if (isFirst(place)) options.onFirst?.(place.names);
  else {
    // This frees the names, as lines may be long.
    place.names = [];
    options.onWait?.(place);
    if (!waits) {
      await deleteOwnNode(session, path);
      return undefined;
    }
  }
  let turn: WaitResult = { kind: "first", watch: undefined };
  if (!isFirst(place) || !isSessionConfirmed(session)) {
    try {
      turn = await waitUntilFirst(place, signal);
    } catch (error) {
      await deleteOwnNode(session, path).catch((cleanUpError: unknown) => {
        logger.error(`could not leave the line at ${line.directory}`, { error: cleanUpError });
      });
      throw error;
    }
  }
  if (turn.kind === "evicted") return undefined;
  return new NodeLease({
    session,
    path,
    czxid,
    fencingToken: czxid,
    subject,
    resource: options.resource,
    onSuspended,
    logger,
    watch: turn.watch ?? (options.isLong === true ? new DeletionWatch(session, place, () => {}) : undefined),
    giveBack: giveBack && (() => giveBack(path)),
  });
}

/** A place in a line: the contender's znode. */
export interface ContenderNode {
  readonly session: Session;
  readonly line: WaitQueue;
  readonly path: string;
  readonly name: string;
  readonly czxid: bigint;
  /** Its standing in a listing taken after the znode was created. */
  readonly standing: Position;
}

export interface ListedContenderNode extends ContenderNode {
  /** The names in that listing. Do not keep them while waiting: lines may be long. */
  names: readonly string[];
}

/** The end of a wait: nobody is left to wait for, or someone else deleted the contender's own znode. */
export type WaitResult =
  | { readonly kind: "first"; readonly watch: DeletionWatch | undefined }
  | { readonly kind: "evicted" };

export interface EnqueueOptions {
  /** The name before the sequence number, ending with the line's marker. Default the marker alone. */
  readonly name?: string | undefined;
  /** The znode's data. Default none. */
  readonly data?: Data;
  /**
   * Called right after the request that lists the line: requests made in it leave in the same write, and their answers are at least as new as the
   * listing.
   */
  readonly onListing?: (() => void) | undefined;
}

/**
 * Lines up. Create and listing leave in one write. The server answers a session's requests in order, so the listing includes the new znode: one round
 * trip. The call repeats over connection loss, and removes the new znode if the listing is refused.
 *
 * @throws SequenceExhaustedError, EphemeralLimitError; the server's refusal, or the session's end
 */
export function enqueue(session: Session, line: WaitQueue, options: EnqueueOptions = {}): Promise<ListedContenderNode> {
  return createContender(session, line, options, { key: keyOf(line), needsNames: true });
}

interface CreateContenderOptions {
  readonly key: string;
  readonly slot?: Slot;
  /** If false, a contender that joins a long run of own contenders is not listed, and its `names` are empty. */
  readonly needsNames: boolean;
}

async function createContender(
  session: Session,
  line: WaitQueue,
  options: EnqueueOptions,
  { key, slot, needsNames }: CreateContenderOptions,
): Promise<ListedContenderNode> {
  const { directory, marker } = line;
  const creating = batched(session).create(joinPath(directory, options.name ?? marker), options.data, {
    mode: "ephemeral-sequential",
    protected: true,
    parents: "container",
  });
  const early =
    needsNames || !isLongRun(session, line, key)
      ? shareListing(session, directory, options.onListing).catch(() => new Listing([]))
      : undefined;
  let created: Created;
  try {
    created = await creating;
  } catch (error) {
    slot?.settled();
    slot?.release();
    throw error;
  }
  const { path, stat } = created;
  const name = nodeName(path);
  const sequence = contenderOf(name, [marker])?.sequence ?? 0;
  const own = OwnContenders.add(session, key, { name, marker, sequence });
  coreOf(session).ephemerals.track(session.chroot.toServer(path), () => {
    own.deleted();
    slot?.release();
  });
  slot?.settled();
  try {
    const checking = checkSequence(session, { path, sequence });
    if (checking !== undefined) await checking;
    let listing = await early;
    let standing =
      listing === undefined ? await followOwn(session, line, own) : standingIn(listing, session, line, own);
    if (standing === undefined || standing.kind === "missing") {
      // A listing comes too early if the create was sent twice, for missing parents or a lost response.
      listing = await list(session, directory);
      standing = standingIn(listing, session, line, own);
    }
    return { session, line, path, name, czxid: stat.czxid, standing, names: listing?.names ?? [] };
  } catch (error) {
    await deleteOwnNode(session, path).catch(() => {});
    throw error;
  }
}

/** Whether the session has many contenders in a wait queue whose order it can follow without listings. */
function isLongRun(session: Session, line: WaitQueue, key: string): boolean {
  const isTracked = line.blocker === undefined && (line.handsPlacesOn !== true || line.reportsSharedPlaces === true);
  return isTracked && OwnContenders.of(session, key)?.isLong === true;
}

/** The standing of a new contender whose number follows that of an own contender. Undefined if only a listing can tell. */
async function followOwn(session: Session, line: WaitQueue, own: OwnContender): Promise<Position | undefined> {
  const predecessor = OwnContenders.of(session, keyOf(line))?.at(own.sequence - 1);
  if (predecessor === undefined) return undefined;
  // The numbers are comparable only if the directory was not recreated in between.
  if (!(await exists(session, joinPath(line.directory, predecessor.name)))) return undefined;
  own.follow(predecessor);
  return standingBehind(own.blocker(line.waitsFor));
}

function standingBehind(blocker: Predecessor): Position | undefined {
  if (blocker === "unknown") return undefined;
  return blocker === "none" ? { kind: "first" } : { kind: "blocked", blocker: blocker.name, isLast: false };
}

/** Also links the contender to its predecessor in the listing. */
function standingIn(listing: Listing, session: Session, line: WaitQueue, own: OwnContender): Position {
  const standing = listing.standingOf(own.name, line);
  if (standing.kind === "missing") return standing;
  const listed = listing.predecessorOf(own.name, line);
  const known = listed && OwnContenders.of(session, keyOf(line))?.at(listed.sequence);
  if (listed === undefined) own.follow("none");
  else own.follow(known?.name === listed.name ? known : "unknown");
  return standing;
}

async function exists(session: Session, path: string): Promise<boolean> {
  return (await catchNoAuth(retryOnConnectionLoss(() => session.exists(path)))) !== undefined;
}

/** Whether the contender had nobody to wait for when it lined up. */
export function isFirst({ standing }: ContenderNode): boolean {
  return standing.kind === "first";
}

/**
 * Waits until nobody blocks `place`. Each waiter watches only its blocker and its own znode. If the listing showed no other blocker, the deletion of
 * this one makes us first: later contenders stand behind us. Contenders of the same session know each other's state. Otherwise another blocker may
 * still be there: list again.
 *
 * @throws the session's end, the signal's reason, or the server's refusal
 */
export async function waitUntilFirst(place: ContenderNode, signal: AbortSignal | undefined): Promise<WaitResult> {
  const { session, path, line } = place;
  const core = coreOf(session);
  let { standing } = place;
  let watch: DeletionWatch | undefined;
  let connection = core.info;
  try {
    for (;;) {
      if (standing.kind === "first") await confirmSession(session);
      if (standing.kind === "missing" || watch?.isGone) break;
      if (standing.kind === "first") return { kind: "first", watch };
      const blocker = joinPath(line.directory, standing.blocker);
      const gone = waitForDeletion(session, blocker, signal);
      watch ??= new DeletionWatch(session, place, gone.cancel);
      watch.onDeleted = gone.cancel;
      await gone.done;
      if (watch.isGone) break;
      core.ephemerals.deleted(session.chroot.toServer(blocker));
      const inferred = inferStanding(place, standing.isLast);
      // The directory may have been deleted during a disconnect, and the event for the own znode may come after the blocker's.
      if (inferred !== undefined && connection !== core.info && !(await exists(session, path))) break;
      connection = core.info;
      standing = inferred ?? (await listStanding(place));
    }
  } catch (error) {
    watch?.abandon();
    throw error;
  }
  watch?.abandon();
  core.ephemerals.deleted(session.chroot.toServer(path));
  return { kind: "evicted" };
}

/** The standing after the blocker's deletion. Undefined if it takes a listing. */
function inferStanding(place: ContenderNode, wasLastBlocker: boolean): Position | undefined {
  const { session, line } = place;
  const own = ownContenderAt(session, line, place.name);
  if (wasLastBlocker) {
    if (line.blocker === undefined && line.waitsFor === undefined) own?.follow("none");
    return { kind: "first" };
  }
  if (own === undefined || line.blocker !== undefined) return undefined;
  const standing = standingBehind(own.blocker(line.waitsFor));
  if (standing?.kind === "first" && line.handsPlacesOn !== true) return standing;
  return isLongRun(session, line, keyOf(line)) ? standing : undefined;
}

async function listStanding({ session, line, name }: ContenderNode): Promise<Position> {
  const listing = await list(session, line.directory);
  const own = ownContenderAt(session, line, name);
  return own === undefined ? listing.standingOf(name, line) : standingIn(listing, session, line, own);
}

function ownContenderAt(session: Session, line: WaitQueue, name: string): OwnContender | undefined {
  const own = OwnContenders.of(session, keyOf(line))?.at(contenderOf(name, [line.marker])?.sequence ?? 0);
  return own?.name === name ? own : undefined;
}

/**
 * Reports a further znode that shares the position of this session's contender with this sequence number. Call it before the create.
 *
 * @returns a function to call once, after that znode is deleted
 */
export function sharePosition(session: Session, line: WaitQueue, sequence: number): () => void {
  return OwnContenders.of(session, keyOf(line))?.at(sequence)?.share() ?? (() => {});
}

/**
 * For recipes that hold a contender in each of these wait queues together.
 *
 * @throws EphemeralLimitError if they could never all be admitted
 */
export function assertContendersFit(session: Session, lines: readonly WaitQueue[]): void {
  const { ephemerals } = coreOf(session);
  const bytes = lines.reduce((sum, line) => sum + contenderBytes(session, line.directory, line.marker), 0);
  const maxBytes = Math.floor(ephemerals.limitBytes * admissionShares.reserve);
  if (bytes > maxBytes) throw ephemerals.limitError(bytes, "acquire", lines[0]?.directory, maxBytes);
}

const protectionBytes = "/_c_00000000-0000-0000-0000-000000000000-".length;

function contenderBytes({ chroot }: Session, directory: string, name: string): number {
  return ephemeralBytes(chroot.prefix + directory + name, true) + protectionBytes;
}

const keys = new WeakMap<WaitQueue, string>();

/** The same for all contenders that count the same znodes as contenders. No path contains two slashes in a row. */
function keyOf(line: WaitQueue): string {
  let key = keys.get(line);
  if (key === undefined) {
    key = `${line.directory}//${[line.marker, ...(line.others ?? [])].sort().join("/")}`;
    keys.set(line, key);
  }
  return key;
}

/** A deleted directory is an empty wait queue. */
async function list(session: Session, directory: string): Promise<Listing> {
  return (await ignoreNoNode(retryOnConnectionLoss(() => shareListing(session, directory)))) ?? new Listing([]);
}

/** A caller that waits for a listing. */
interface Lister {
  readonly resolve: (listing: Listing) => void;
  readonly reject: (error: unknown) => void;
  readonly onSent: (() => void) | undefined;
}

/** The callers whose requests have not left yet, by session and directory. */
const listers = new WeakMap<Session, Map<string, Lister[]>>();

/**
 * Lists a directory once for all callers in one synchronous piece of code, and all their directories together. The requests go after those that the
 * callers send until then, but in the same write. Many contenders that line up at once need only one listing, which is as long as their line.
 *
 * @param onSent called right after the requests
 */
function shareListing(session: Session, directory: string, onSent?: () => void): Promise<Listing> {
  const open = listers.get(session) ?? new Map<string, Lister[]>();
  if (open.size === 0) {
    listers.set(session, open);
    soon(() => sendListings(session, open));
  }
  const sharing = open.get(directory) ?? [];
  open.set(directory, sharing);
  return new Promise((resolve, reject) => void sharing.push({ resolve, reject, onSent }));
}

function sendListings(session: Session, open: ReadonlyMap<string, readonly Lister[]>): void {
  listers.delete(session);
  const operations = batched(session);
  const ask = (): void => open.forEach((sharing, directory) => void share(operations.children(directory), sharing));
  // Most locks are taken one at a time, and a batch costs a promise more.
  if (open.size === 1) ask();
  else operations.gather(ask);
  for (const sharing of open.values()) for (const { onSent } of sharing) onSent?.();
}

async function share(names: Promise<string[]>, sharing: readonly Lister[]): Promise<void> {
  try {
    const listing = new Listing(await names);
    for (const { resolve } of sharing) resolve(listing);
  } catch (error) {
    for (const { reject } of sharing) reject(error);
  }
}

/** A directory of sequential znodes in which contenders line up. */
export interface WaitQueue {
  readonly directory: string;
  /** The text before the sequence number in the name of every contender, such as Curator's `lock-`. */
  readonly marker: string;
  /** Markers of other contenders in the same line. Default none. */
  readonly others?: readonly string[];
  /**
   * Picks the contender to wait for from those ahead (first come first), or `undefined` if it is our turn. Removing contenders must never create a
   * blocker. Default: the contender right ahead.
   */
  readonly blocker?: (ahead: readonly Contender[]) => Contender | undefined;
  /** The marker of the only contenders to wait for, such as the writers for a reader. Unlike `blocker`, it takes constant time. Default: all. */
  readonly waitsFor?: string;
  /** Whether a contender may hand its place to another. Waiters then list the line again before they count as first. Default false. */
  readonly handsPlacesOn?: boolean;
  /** Whether the recipe calls `sharePosition()` whenever it hands a place on, which saves those listings in a long wait queue. Default false. */
  readonly reportsSharedPlaces?: boolean;
}

/** A znode in the directory that takes part in the line. */
export interface Contender {
  readonly name: string;
  /** The text before the sequence number. */
  readonly marker: string;
  readonly sequence: number;
}

/** The position of a contender when the line was listed. */
export type Position =
  | { readonly kind: "missing" }
  /** It waits for nobody. */
  | { readonly kind: "first" }
  /** `isLast`: whether nobody else blocks it once the blocker is gone. */
  | { readonly kind: "blocked"; readonly blocker: string; readonly isLast: boolean };

/** The names in a line's directory, as a server listed them. They are sorted once for all contenders that look for their place. */
export class Listing {
  readonly names: readonly string[];
  #order: Order | undefined;

  constructor(names: readonly string[]) {
    this.names = names;
  }

  standingOf(name: string, line: WaitQueue): Position {
    // Most locks are free: there is nothing to sort.
    if (this.names.length === 1 && this.names[0] === name) return { kind: "first" };
    const { blocker, handsPlacesOn = false } = line;
    const { contenders, positions } = this.#inOrder(line);
    const position = positions.get(name);
    if (position === undefined) return { kind: "missing" };
    if (line.waitsFor !== undefined) return this.#standingBehindMarker(position, line, line.waitsFor);
    if (blocker === undefined) {
      const before = contenders[position - 1];
      if (before === undefined) return { kind: "first" };
      return { kind: "blocked", blocker: before.name, isLast: !handsPlacesOn && position === 1 };
    }
    const ahead = contenders.slice(0, position);
    const blocking = blocker(ahead);
    if (blocking === undefined) return { kind: "first" };
    const isLast = !handsPlacesOn && blocker(ahead.filter((contender) => contender !== blocking)) === undefined;
    return { kind: "blocked", blocker: blocking.name, isLast };
  }

  /** The contender immediately ahead of a listed one. Of several znodes that share a position, the first stands for all. */
  predecessorOf(name: string, line: WaitQueue): Contender | undefined {
    if (this.names.length === 1) return undefined;
    const { contenders, positions } = this.#inOrder(line);
    let index = (positions.get(name) ?? 0) - 1;
    while (index > 0 && contenders[index - 1]?.sequence === contenders[index]?.sequence) index--;
    return contenders[index];
  }

  #standingBehindMarker(position: number, line: WaitQueue, marker: string): Position {
    const { contenders, lastAhead } = this.#inOrder(line);
    let indexes = lastAhead.get(marker);
    if (indexes === undefined) {
      let last = -1;
      indexes = contenders.map((_, index) => {
        if (contenders[index - 1]?.marker === marker) last = index - 1;
        return last;
      });
      lastAhead.set(marker, indexes);
    }
    const index = indexes[position] ?? -1;
    const blocking = contenders[index];
    if (blocking === undefined) return { kind: "first" };
    return { kind: "blocked", blocker: blocking.name, isLast: line.handsPlacesOn !== true && indexes[index] === -1 };
  }

  #inOrder(line: WaitQueue): Order {
    const key = keyOf(line);
    if (this.#order?.key !== key) {
      const contenders = sortContenders(this.names, line.marker, ...(line.others ?? []));
      const positions = new Map(contenders.map(({ name }, index) => [name, index]));
      this.#order = { key, contenders, positions, lastAhead: new Map() };
    }
    return this.#order;
  }
}

interface Order {
  readonly key: string;
  readonly contenders: readonly Contender[];
  /** The index of each contender, by its name. */
  readonly positions: ReadonlyMap<string, number>;
  /** By marker, for each contender: the index of the last contender ahead with that marker, or -1. */
  readonly lastAhead: Map<string, readonly number[]>;
}

/** The contenders in line, first come first, without other names. */
export function sortContenders(names: readonly string[], ...markers: readonly string[]): Contender[] {
  const ranked: Ranked[] = [];
  for (const name of names) {
    const contender = contenderOf(name, markers);
    if (contender !== undefined) ranked.push(contender);
  }
  return ranked.sort(ranked.some(({ sequence }) => sequence >= 0) ? byPlaceAcrossWrap : byPlace);
}

interface Ranked extends Contender {
  /** The order among contenders with the same sequence number. */
  readonly rank: number;
}

/**
 * The server's number, formatted as `%010d`. A second number ranks a contender right after the owner of the first: Curator uses such a name for the
 * reader that a writer becomes.
 */
const numbers = /^(\d{10}|-\d{9,10})(\d{10}|-\d{9,10})?$/;

/** Only clients make protected names, so their numbers need no padding. */
const protectedNumber = /^(\d{1,9})$/;

function contenderOf(name: string, markers: readonly string[]): Ranked | undefined {
  for (const marker of markers) {
    const at = name.lastIndexOf(marker);
    if (at === -1) continue;
    const suffix = name.slice(at + marker.length);
    const place = numbers.exec(suffix) ?? (name.startsWith("_c_") ? protectedNumber.exec(suffix) : null);
    if (place === null || endsLongerWord(name, at, marker)) continue;
    return { name, marker, sequence: Number(place[1]), rank: place[2] === undefined ? -1 : Number(place[2]) >>> 0 };
  }
  return undefined;
}

/** True for `lock-` in `block-`. A marker may follow a UUID directly, as kazoo's markers do. */
function endsLongerWord(name: string, at: number, marker: string): boolean {
  if (at === 0 || name[at - 1] === "-" || !/^[a-z]+-$/.test(marker)) return false;
  const prefix = name.slice(0, at);
  return /[\p{L}\d]$/u.test(prefix) && !/[\da-f-]{32}$/i.test(prefix);
}

function byPlace(a: Ranked, b: Ranked): number {
  return a.sequence - b.sequence || a.rank - b.rank;
}

/** The server's counter is an int32: its smallest numbers come after its greatest. */
function byPlaceAcrossWrap(a: Ranked, b: Ranked): number {
  return Number(isJustWrapped(a.sequence)) - Number(isJustWrapped(b.sequence)) || byPlace(a, b);
}
