import {
  type Acl,
  type Client,
  ConnectionLossError,
  InvalidArgumentError,
  NodeExistsError,
  NoNodeError,
  type Stat,
  systemRandom,
  type Znode,
} from "@quorate/core";
import {
  type CompareAndSetTransaction,
  callOptionNames,
  checkClient,
  DecodedSize,
  type DecodeResult,
  type Format,
  isFresh,
  isSameWrite,
  isStoredIn,
  joinPath,
  nodeName,
  parentPath,
  parseJson,
  readBase,
  unknownStat,
  type ValueIssue,
  valueLimits,
  type WriteOutcome,
} from "@quorate/core/internal";
import { type CallOptions, ignoreNoNode, withDeadline } from "@quorate/core/recipe";
import { VersionNotKeptError } from "./errors.ts";
import { copyOf, dateOf } from "./values.ts";
import { setAtVersion } from "./version-gap.ts";

export interface HistoryOptions {
  /** The znode whose history this is. */
  readonly path: string;
  /** The ACL of a znode that must be made. */
  readonly acl: readonly Acl[] | undefined;
  /** The path of the head. The head's data is the index, and its children hold the versions' bytes. */
  readonly head: string;
  /** The number of kept versions, the newest included. */
  readonly keep: number;
  readonly author: string | undefined;
}

/** The znode and its history, as they were read. */
export interface HistoryBase {
  /** Undefined if there is none. */
  readonly node: Znode | undefined;
  /** Undefined if there is none yet. */
  readonly head: Znode | undefined;
  /** The records, the oldest first. */
  readonly records: readonly HistoryRecord[];
  /** The names of the existing entries. */
  readonly entries: readonly string[];
  readonly acl: readonly Acl[] | undefined;
}

/**
 * Writes a value and its place in the history as one transaction. The index is in one znode, compared and set like the value itself. So when
 * writers meet, one wins, and the others see its write. If a client without a history wrote the value, the next write here adds that version to
 * the history.
 */
export class HistoryStore {
  readonly #client: Client;
  readonly #options: HistoryOptions;

  constructor(client: Client, options: HistoryOptions) {
    this.#client = client;
    this.#options = options;
  }

  get keep(): number {
    return this.#options.keep;
  }

  async load(callOptions: CallOptions): Promise<HistoryBase> {
    const { path, head: headPath } = this.#options;
    // The znode comes last, so that it is fresh enough to write over without another read.
    const [head, entries, acl, node] = await Promise.all([
      ignoreNoNode(this.#client.get(headPath, callOptions)),
      this.#client.children(headPath, callOptions).catch(noneIfMissing),
      this.#aclOf(path, callOptions),
      readBase(this.#client, path, callOptions),
    ]);
    // A znode that was deleted must not come back more readable than its history.
    const aclOfHead = node === undefined && head !== undefined ? await this.#aclOf(headPath, callOptions) : undefined;
    return { node, head, records: recordsIn(head?.data ?? null) ?? [], entries, acl: acl ?? aclOfHead };
  }

  /** Whether the index has changed since a base was read. Its version alone would not show that it was recreated. */
  async isOutdated({ node, head }: HistoryBase, callOptions: CallOptions): Promise<boolean> {
    if (head === undefined || (node !== undefined && isFresh(node))) return false;
    return !isSameWrite(await this.#client.exists(this.#options.head, callOptions), head.stat);
  }

  /**
   * For `writeOver()`: writes a value over this base together with its place in the history.
   *
   * @param rollbackOf mzxid of the version whose bytes are written
   */
  transactionOver(base: HistoryBase, callOptions: CallOptions, rollbackOf?: string): CompareAndSetTransaction {
    const id = systemRandom.uuid();
    let seen = base;
    return {
      // A retry does not skip versions: the size of that request may be the reason why the server closed the connection.
      commit: (data, writing) =>
        this.#commit(seen, data, { id, rollbackOf, maySkip: seen === base }, callOptions, writing),
      fate: async () => {
        const before = seen;
        seen = await this.load(callOptions);
        return this.#fateOf(id, before, seen);
      },
    };
  }

  async #commit(
    base: HistoryBase,
    data: Uint8Array,
    {
      id,
      rollbackOf,
      maySkip,
    }: { readonly id: string; readonly rollbackOf: string | undefined; readonly maySkip: boolean },
    callOptions: CallOptions,
    writing: CallOptions,
  ): Promise<Stat> {
    const { path, head: headPath, keep, author } = this.#options;
    const { node, head, acl } = base;
    await this.#makeParents(base, callOptions);
    const options = acl === undefined ? {} : { acl };
    const transaction = this.#client.transaction();
    if (node === undefined) transaction.create(path, data, options);
    // A write changes the index and its entries together, a copy does not. The version of a copied znode has restarted at 0: it continues after the
    // highest kept one, so that new numbers do not repeat.
    const isCopy = head !== undefined && head.stat.pzxid !== head.stat.mzxid;
    const to = isCopy && maySkip ? base.records.reduce((next, record) => Math.max(next, record.version + 1), 0) : 0;
    const { version, index } =
      node === undefined
        ? { version: 0, index: 0 }
        : setAtVersion(transaction, path, data, { from: node.stat.version, to });

    const entryAt = nextEntry(base.records, base.entries);
    const records = completed(base);
    const created = new Map<string, Uint8Array>();
    const add = (bytes: Uint8Array, record: Omit<HistoryRecord, "entry">): void => {
      const entry = entryAt(created.size);
      created.set(entry, bytes);
      records.push({ entry, ...record });
    };
    if (node !== undefined && !isRecorded(base)) {
      add(node.data ?? new Uint8Array(), recordOf(node));
    }
    add(data, { version, author, id, rollbackOf });
    const kept = records.slice(-keep);

    if (head === undefined) transaction.create(headPath, headData(kept), options);
    else transaction.set(headPath, headData(kept), { version: head.stat.version });
    const keptEntries = new Set(kept.map(({ entry }) => entry));
    for (const [entry, bytes] of created) {
      if (keptEntries.has(entry)) transaction.create(joinPath(headPath, entry), bytes, options);
    }
    // This also deletes entries without a record, which remain if the head was lost.
    for (const entry of base.entries) {
      if (!keptEntries.has(entry)) transaction.delete(joinPath(headPath, entry));
    }
    const result = (await transaction.commit(writing))[index];
    const stat = result !== undefined && "stat" in result ? result.stat : undefined;
    if (stat !== undefined) return stat;
    // The servers do not return the stat of a znode that a transaction created. The history has it, even if the znode has changed since.
    const own = await this.load(callOptions).then(
      (now) => this.#fateOf(id, base, now),
      (cause: unknown) => {
        throw new ConnectionLossError(`the stat of ${path} cannot be read`, { path, cause, outcome: "unknown" });
      },
    );
    return own.kind === "written" ? own.stat : unknownStat;
  }

  /** The history identifies each write by its id, for as long as it keeps the version. */
  #fateOf(id: string, before: HistoryBase, now: HistoryBase): WriteOutcome {
    const own = completed(now).find((record) => record.id === id);
    if (own !== undefined) {
      const { version, mzxid = 0, time = 0 } = own;
      return { kind: "written", stat: { ...unknownStat, version, mzxid: BigInt(mzxid), mtime: BigInt(time) } };
    }
    // The record of an applied write would have gone with a deleted history.
    if (before.head !== undefined && now.head?.stat.czxid !== before.head.stat.czxid) return { kind: "unknown" };
    if (isSameWrite(now.node?.stat, before.node?.stat)) return { kind: "not-applied" };
    // An applied write would still be kept, because an equally old one is. Another writer may keep fewer versions than this one.
    const [oldest] = now.records;
    const isWhole = oldest !== undefined && oldest.entry <= nextEntry(before.records, before.entries)(0);
    return { kind: isWhole ? "overtaken" : "unknown" };
  }

  /**
   * The bytes of an earlier version.
   *
   * @throws VersionNotKeptError
   */
  async find(
    base: HistoryBase,
    wanted: VersionReference,
    callOptions: CallOptions,
  ): Promise<{ readonly data: Uint8Array; readonly mzxid: string | undefined; readonly isNewest: boolean }> {
    const record = completed(base).findLast((one) => isMeant(one, wanted));
    const data = record && (await this.bytesOf(base, record, callOptions));
    if (record === undefined || data === undefined) throw this.notKept(wanted);
    const isNewest = isRecorded(base) && record.entry === base.records.at(-1)?.entry;
    return { data, mzxid: record.mzxid, isNewest };
  }

  notKept(wanted: VersionReference): VersionNotKeptError {
    const context = { op: "rollback", path: this.#options.path };
    return new VersionNotKeptError(`rollback ${context.path}: version ${inWords(wanted)} is not kept`, context);
  }

  /** The bytes of a version; undefined if its entry is gone. */
  async bytesOf(
    { head }: HistoryBase,
    { entry }: HistoryRecord,
    callOptions: CallOptions,
  ): Promise<Uint8Array | undefined> {
    const node = await ignoreNoNode(this.#client.get(joinPath(this.#options.head, entry), callOptions));
    // An entry that was created after the index was read belongs to a recreated history, and only has the same name.
    if (node === undefined || head === undefined || node.stat.czxid > head.stat.pzxid) return undefined;
    return node.data ?? new Uint8Array();
  }

  /** An ACL that protects the znode must protect its older versions too. */
  async #aclOf(path: string, callOptions: CallOptions): Promise<readonly Acl[] | undefined> {
    if (this.#options.acl !== undefined) return this.#options.acl;
    try {
      const { acl } = await this.#client.getAcl(path, callOptions);
      if (!acl.some(({ id }) => id.scheme === "digest" && id.id.endsWith(":x"))) return acl;
    } catch (error) {
      if (error instanceof NoNodeError) return undefined;
      throw error;
    }
    // Only clients that may change an ACL can see the digests in it.
    const message = `the ACL of ${path} is hidden from this client: give the option acl for its history`;
    throw new InvalidArgumentError(message, { op: "history", path });
  }

  async #makeParents({ node, head }: HistoryBase, callOptions: CallOptions): Promise<void> {
    const missing = [
      ...(node === undefined ? [parentPath(this.#options.path)] : []),
      ...(head === undefined ? [parentPath(this.#options.head)] : []),
    ];
    for (const path of missing) {
      if (path === "/") continue;
      await this.#client.create(path, null, { ...callOptions, parents: true }).catch((error: unknown) => {
        if (!(error instanceof NodeExistsError)) throw error;
      });
    }
  }
}

/**
 * After a copy of a configuration and its history, gives the znode the version that it had, so that the numbers in the history continue. Does
 * nothing if the znode has no history at the default path, or has reached the newest number in it.
 *
 * @returns false if the version could not be restored: later versions restart at a lower number
 * @throws the errors of reading and writing; BadVersionError if another client writes meanwhile
 */
export async function restoreConfigVersion(client: Client, path: string, options: CallOptions = {}): Promise<boolean> {
  checkClient(client, { op: "restoreConfigVersion", path });
  return withDeadline(options, { op: "restoreConfigVersion", path, options: callOptionNames }, async (callOptions) => {
    const headPath = historyPathOf(path);
    const read = (at: string): Promise<Znode | undefined> => ignoreNoNode(client.get(at, callOptions));
    const [node, head] = await Promise.all([read(path), read(headPath)]);
    const newest = recordsIn(head?.data ?? null)?.at(-1);
    if (node === undefined || head === undefined || newest === undefined) return true;
    const data = node.data ?? new Uint8Array();
    const isNewest = isStoredIn(await read(joinPath(headPath, newest.entry)), data);
    const [from, to] = [node.stat.version, isNewest ? newest.version : newest.version + 1];
    if (from >= to) return true;
    const transaction = client.transaction();
    if (setAtVersion(transaction, path, data, { from, to }).version !== to) return false;
    // The same mzxid marks the value as recorded.
    if (isNewest) transaction.set(headPath, head.data, { version: head.stat.version });
    await transaction.commit(callOptions);
    return true;
  });
}

/** Whether the newest record belongs to the znode's present value, because one transaction wrote both. */
function isRecorded({ node, head, records }: Pick<HistoryBase, "node" | "head" | "records">): boolean {
  return records.length > 0 && node !== undefined && head?.stat.mzxid === node.stat.mzxid;
}

/** The record of a version that was written without history. */
function recordOf({ stat: { version, mzxid, mtime } }: Znode): Omit<HistoryRecord, "entry"> {
  return { version, mzxid: String(mzxid), time: Number(mtime) };
}

/** The records, with facts that were still unknown when the newest of them was written. */
function completed({ head, records }: Pick<HistoryBase, "head" | "records">): HistoryRecord[] {
  return records.map((record, index) =>
    index < records.length - 1 || head === undefined || record.mzxid !== undefined
      ? record
      : { ...record, mzxid: String(head.stat.mzxid), time: Number(head.stat.mtime) },
  );
}

function noneIfMissing(error: unknown): string[] {
  if (error instanceof NoNodeError) return [];
  throw error;
}

/** One kept version. */
export interface KeptVersion<Value> {
  readonly version: number;
  readonly mzxid: bigint;
  readonly time: Date;
  readonly author: string | undefined;
  /** The version whose bytes these are, if a rollback made this one. */
  readonly rollbackOf: bigint | undefined;
  /** The value; undefined if it fails validation, or exceeds a size limit. */
  readonly value: Value | undefined;
  /** The reasons why it does not fit. */
  readonly issues: readonly ValueIssue[];
}

/** A znode version, a mzxid, or an object that has one. */
export type VersionReference = number | bigint | { readonly mzxid: bigint; readonly version?: number | undefined };

/** The kept versions, newest first. */
export function keptVersions<Value>(
  history: HistoryStore,
  format: Format<Value>,
  path: string,
  callOptions: CallOptions,
): Promise<KeptVersion<Value>[]> {
  return withDeadline(callOptions, { op: "history", path, options: callOptionNames }, async (inner) => {
    const base = await history.load(inner);
    const { node } = base;
    const stored = completed(base).map(async (record) => ({
      record,
      data: await history.bytesOf(base, record, inner),
    }));
    const found: { record: Omit<HistoryRecord, "entry">; data: Uint8Array | null | undefined }[] =
      await Promise.all(stored);
    if (node !== undefined && !isRecorded(base)) found.push({ record: recordOf(node), data: node.data });
    const newestFirst = found.filter(({ data }) => data !== undefined).toReversed();
    const total = new DecodedSize(maxHistoryBytes);
    const versions: KeptVersion<Value>[] = [];
    for (const { record, data = null } of newestFirst.slice(0, history.keep)) {
      versions.push(keptVersion(record, total.bytes > maxHistoryBytes ? tooLarge : await format.read(data, total)));
    }
    return versions;
  });
}

/** The decoded size of all versions together. Older versions are listed without their values, and `rollback()` still restores them. */
const maxHistoryBytes = valueLimits.decodedBytes;
const tooLarge: DecodeResult<never> = {
  kind: "invalid",
  reason: "undecodable",
  issues: [{ message: `exceeds the decoded size limit of ${maxHistoryBytes} bytes`, path: [] }],
};

/** An imported history has the zxids of another ensemble, which can repeat here. */
function isMeant({ version, mzxid }: HistoryRecord, wanted: VersionReference): boolean {
  if (typeof wanted === "number") return version === wanted;
  if (typeof wanted === "bigint") return mzxid === String(wanted);
  return mzxid === String(wanted.mzxid) && version === (wanted.version ?? version);
}

function inWords(wanted: VersionReference): string {
  return typeof wanted === "object" ? `of mzxid ${wanted.mzxid}` : String(wanted);
}

function keptVersion<Value>(record: Omit<HistoryRecord, "entry">, reading: DecodeResult<Value>): KeptVersion<Value> {
  const { version, mzxid = "0", time = 0, author, rollbackOf } = record;
  return {
    version,
    mzxid: BigInt(mzxid),
    time: dateOf(time),
    author,
    rollbackOf: rollbackOf === undefined ? undefined : BigInt(rollbackOf),
    value: reading.kind === "value" ? copyOf(reading.value, { frozen: true }) : undefined,
    issues: reading.kind === "invalid" ? reading.issues : [],
  };
}

/** One version in the history's index, as stored in the head's JSON. */
export interface HistoryRecord {
  /** The name of the znode, below the head, that holds this version's bytes. */
  readonly entry: string;
  readonly version: number;
  readonly author?: string | undefined;
  /** Identifies a client's own write after its answer was lost. */
  readonly id?: string | undefined;
  /** The mzxid in decimal; left out for the newest version, which has the head's own mzxid. */
  readonly mzxid?: string | undefined;
  /** The time in milliseconds since 1970 by the server's clock; left out for the newest. */
  readonly time?: number | undefined;
  /** The mzxid of the version whose bytes were written again. */
  readonly rollbackOf?: string | undefined;
}

/** The records, the oldest first. */
export function recordsIn(data: Uint8Array | null): HistoryRecord[] | undefined {
  try {
    const { format, versions } = parseJson(Buffer.from(data ?? []).toString(), maxIndexBytes) as {
      readonly format: unknown;
      readonly versions: HistoryRecord[];
    };
    return format === 1 && versions.every(isRecord) ? versions : undefined;
  } catch {
    return undefined;
  }
}

const maxIndexBytes = 4 * 1024 * 1024;

function isRecord({ entry, version, author, mzxid, rollbackOf }: HistoryRecord): boolean {
  const isZxid = (zxid: unknown): boolean => zxid === undefined || (typeof zxid === "string" && /^-?\d+$/.test(zxid));
  const isAuthor = typeof author !== "object" || author === null;
  return entryNumber(entry) >= 0 && Number.isInteger(version) && isAuthor && isZxid(mzxid) && isZxid(rollbackOf);
}

function headData(versions: readonly HistoryRecord[]): string {
  return JSON.stringify({ format: 1, versions });
}

/** Gives names that sort behind all of these. */
function nextEntry(records: readonly HistoryRecord[], taken: readonly string[]): (offset: number) => string {
  const names = [...records.map(({ entry }) => entry), ...taken];
  const newest = names.reduce((highest, name) => Math.max(highest, entryNumber(name)), 0);
  return (offset) => entryName(newest + 1 + offset);
}

/** The name of the directory that holds all histories, beside their znodes. It is no part of a configuration. */
export const historyName = ".history";

/** `/config/app` keeps its history in `/config/.history/app`. */
export function historyPathOf(path: string): string {
  return joinPath(joinPath(parentPath(path), historyName), nodeName(path));
}

/** Uses ten digits, so that names sort like numbers. */
function entryName(number: number): string {
  return String(number).padStart(10, "0");
}

function entryNumber(name: string): number {
  return /^\d{10}$/.test(name) ? Number(name) : -1;
}
