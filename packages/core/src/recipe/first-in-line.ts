import type { Data } from "../arguments.ts";
import type { Logger } from "../logger.ts";
import { joinPath, nodeName } from "../path.ts";
import { pooled, type Session } from "../session/session.ts";
import { soon } from "../soon.ts";
import type { LeasedResource } from "../tracing.ts";
import { DeletionWatch, deletionOf } from "./deletion-watch.ts";
import { isCertain, overLoss, untilCertain } from "./in-session.ts";
import { deleteOwn, NodeLease, type SuspendedPolicy } from "./lease.ts";
import { checkSequence, isJustWrapped } from "./sequence-counter.ts";

export interface FirstInLineOptions extends LineUpOptions {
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
  /** Called if others are ahead. */
  readonly onWait?: (() => void) | undefined;
  /** Called if nobody is ahead, with the names in the line. */
  readonly onFirst?: ((names: readonly string[]) => void) | undefined;
  /** Whether to watch the holder's znode from its first moment on. Default: a lease that lasts gets its watch after 100 ms. */
  readonly isLong?: boolean | undefined;
  /** Gives the lease back, by the holder's path. Default: deletes the znode. */
  readonly giveBack?: ((path: string) => Promise<void>) | undefined;
}

/**
 * Lines up, waits for its turn, and returns the lease. In any other case it leaves nothing behind.
 *
 * @returns undefined if someone else deleted its znode, and with `waits: false` if others are ahead
 * @throws the session's end, the signal's reason, or the server's refusal
 */
export async function firstInLine(
  session: Session,
  line: WaitingLine,
  options: FirstInLineOptions,
): Promise<NodeLease | undefined> {
  const { waits = true, signal, subject, onSuspended, logger, giveBack } = options;
  const place = await lineUp(session, line, options);
  const { path, czxid } = place;
  if (isFirst(place)) options.onFirst?.(place.names);
  else {
    // This frees the names, as lines may be long.
    place.names = [];
    options.onWait?.();
    if (!waits) {
      await deleteOwn(session, path);
      return undefined;
    }
  }
  let turn: WaitResult = { kind: "first", watch: undefined };
  if (!isFirst(place) || !isCertain(session)) {
    try {
      turn = await untilFirst(place, signal);
    } catch (error) {
      await deleteOwn(session, path).catch((cleanUpError: unknown) => {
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
export interface Place {
  readonly session: Session;
  readonly line: WaitingLine;
  readonly path: string;
  readonly name: string;
  readonly czxid: bigint;
  /** Its standing in a listing taken after the znode was created. */
  readonly standing: Standing;
}

export interface ListedPlace extends Place {
  /** The names in that listing. Do not keep them while waiting: lines may be long. */
  names: readonly string[];
}

/** The end of a wait: nobody is left to wait for, or someone else deleted the contender's own znode. */
export type WaitResult =
  | { readonly kind: "first"; readonly watch: DeletionWatch | undefined }
  | { readonly kind: "evicted" };

export interface LineUpOptions {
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
 * @throws SequenceExhaustedError; the server's refusal, or the session's end
 */
export async function lineUp(session: Session, line: WaitingLine, options: LineUpOptions = {}): Promise<ListedPlace> {
  const { directory, marker } = line;
  const creating = pooled(session).create(joinPath(directory, options.name ?? marker), options.data, {
    mode: "ephemeral-sequential",
    protected: true,
    parents: "container",
  });
  const early = shareListing(session, directory, options.onListing).catch(() => new Listing([]));
  const { path, stat } = await creating;
  const name = nodeName(path);
  try {
    const checking = checkSequence(session, { path, sequence: contenderOf(name, [marker])?.sequence ?? 0 });
    if (checking !== undefined) await checking;
    let listing = await early;
    let standing = listing.standingOf(name, line);
    if (standing.kind === "missing") {
      // The create went twice, for missing parents or a lost answer, so the listing came too early.
      listing = await list(session, directory);
      standing = listing.standingOf(name, line);
    }
    return { session, line, path, name, czxid: stat.czxid, standing, names: listing.names };
  } catch (error) {
    await deleteOwn(session, path).catch(() => {});
    throw error;
  }
}

/** Whether the contender had nobody to wait for when it lined up. */
export function isFirst({ standing }: Place): boolean {
  return standing.kind === "first";
}

/**
 * Waits until nobody blocks `place`. Each waiter watches only its blocker and its own znode. If the listing showed no other blocker, the deletion of
 * this one makes us first: later contenders stand behind us. The same holds if the blocker was first itself, which is known for waiters of the same
 * session. Otherwise another blocker may still be there: list again.
 *
 * @throws the session's end, the signal's reason, or the server's refusal
 */
export async function untilFirst(place: Place, signal: AbortSignal | undefined): Promise<WaitResult> {
  const { session, path, name, line } = place;
  let { standing } = place;
  let own: DeletionWatch | undefined;
  const self = enterLine(session, path, line);
  try {
    for (;;) {
      if (standing.kind === "first") await untilCertain(session);
      if (standing.kind === "missing" || own?.isGone) break;
      if (standing.kind === "first") {
        self.wasFirst = true;
        return { kind: "first", watch: own };
      }
      const blocker = joinPath(line.directory, standing.blocker);
      const before = neighbourAt(session, blocker, line);
      const gone = deletionOf(session, blocker, signal);
      own ??= new DeletionWatch(session, place, gone.cancel);
      own.onDeleted = gone.cancel;
      await gone.done;
      if (own.isGone) break;
      const isNext = standing.isLast || before?.wasFirst === true;
      standing = isNext ? { kind: "first" } : (await list(session, line.directory)).standingOf(name, line);
    }
  } catch (error) {
    own?.abandon();
    throw error;
  } finally {
    leaveLine(session, path);
  }
  own?.abandon();
  return { kind: "evicted" };
}

function list(session: Session, directory: string): Promise<Listing> {
  return overLoss(() => shareListing(session, directory));
}

/** A contender, as the next one behind it knows it. */
export interface Neighbour {
  /** The markers of the znodes that it counts as contenders. */
  readonly markers: string;
  /** Whether there was a time when nobody was ahead of it. */
  wasFirst: boolean;
}

/** The contenders that wait in each session, by the paths of their znodes. */
const waiting = new WeakMap<Session, Map<string, Neighbour>>();

/** Call `leaveLine` once the contender has stopped waiting. */
function enterLine(session: Session, path: string, line: WaitingLine): Neighbour {
  const own = { markers: markersOf(line), wasFirst: false };
  const neighbours = waiting.get(session) ?? new Map<string, Neighbour>();
  waiting.set(session, neighbours.set(path, own));
  return own;
}

function leaveLine(session: Session, path: string): void {
  waiting.get(session)?.delete(path);
}

/**
 * The contender right ahead, if it waits in the same session and by the same rules. If it was first, its end makes the next one first without another
 * listing: otherwise waiters would list a long line as often as it is long.
 */
function neighbourAt(session: Session, path: string, line: WaitingLine): Neighbour | undefined {
  if (line.blocker !== undefined || line.handsPlacesOn === true) return undefined;
  const neighbour = waiting.get(session)?.get(path);
  return neighbour?.markers === markersOf(line) ? neighbour : undefined;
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
  const operations = pooled(session);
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
export interface WaitingLine {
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
  /** Whether a contender may hand its place to another. Waiters then list the line again before they count as first. Default false. */
  readonly handsPlacesOn?: boolean;
}

/** A znode in the directory that takes part in the line. */
export interface Contender {
  readonly name: string;
  /** The text before the sequence number. */
  readonly marker: string;
  readonly sequence: number;
}

/** The position of a contender when the line was listed. */
export type Standing =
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

  standingOf(name: string, line: WaitingLine): Standing {
    // Most locks are free: there is nothing to sort.
    if (this.names.length === 1 && this.names[0] === name) return { kind: "first" };
    const { blocker, handsPlacesOn = false } = line;
    const { contenders, positions } = this.#inOrder(line);
    const position = positions.get(name);
    if (position === undefined) return { kind: "missing" };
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

  #inOrder(line: WaitingLine): Order {
    const markers = markersOf(line);
    if (this.#order?.markers !== markers) {
      const contenders = inOrder(this.names, line.marker, ...(line.others ?? []));
      this.#order = { markers, contenders, positions: new Map(contenders.map(({ name }, index) => [name, index])) };
    }
    return this.#order;
  }
}

interface Order {
  readonly markers: string;
  readonly contenders: readonly Contender[];
  /** The index of each contender, by its name. */
  readonly positions: ReadonlyMap<string, number>;
}

/** The markers of all contenders in the line. No name contains a slash. */
function markersOf({ marker, others = [] }: WaitingLine): string {
  return [marker, ...others].join("/");
}

/** The contenders in line, first come first, without other names. */
export function inOrder(names: readonly string[], ...markers: readonly string[]): Contender[] {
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
