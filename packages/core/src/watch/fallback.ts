import type { Stat, WatchEventType } from "@quorate/protocol";
import type { WatchEvent } from "../driver/driver.ts";
import { NoAuthError, NoNodeError } from "../errors/server-errors.ts";
import { timers } from "../time/timers.ts";
import { joinPath, nodeName, parentPath } from "../znode/path.ts";
import { changesBetween, type OneShot, type OneShotKind, type OneShotReplies, type Version } from "./one-shots.ts";
import type { SessionLink } from "./session-link.ts";

/** Reports the changes of one path in one session by one-shot watches, for servers that have no others. */
export interface Source {
  /** Ends the reports and removes the watches from the server. */
  close(): void;
}

/** The receiver of a source's reports. */
export interface SourceEvents {
  change(type: WatchEventType, path: string, zxid: bigint): void;
  /** Called once, when the state to compare with has been read and everything is watched. */
  ready(): void;
  /** The server refuses. Final. */
  failed(error: Error): void;
}

/** The session, and the one-shot watches that a source uses. */
export interface SourceContext {
  readonly link: SessionLink;
  once<Kind extends OneShotKind>(
    link: SessionLink,
    read: { readonly kind: Kind; readonly path: string },
    listener: (event: WatchEvent) => void,
  ): OneShot<Kind>;
}

/** Reports when one znode is created, changed and deleted. */
export function nodeSource(context: SourceContext, path: string, events: SourceEvents): Source {
  let isReady = false;
  let known: Version | undefined;
  const node = new Rearming(context, "exists", path, {
    read(reply, event) {
      const before = known;
      known = reply?.stat;
      if (!isReady) {
        isReady = true;
        return events.ready();
      }
      for (const { type, zxid } of changesBetween("data", before, known)) events.change(type, path, zxid);
      if (event?.type === "created" && before === undefined && known === undefined) {
        // The znode was created, and deleted again before it could be read.
        events.change("created", path, event.zxid);
        events.change("deleted", path, -1n);
      }
    },
    failed: events.failed,
  });
  node.start();
  return { close: () => node.stop() };
}

/** Reports changes to the list of children of one znode, and when that znode is created and deleted. */
export function childrenSource(context: SourceContext, path: string, events: SourceEvents): Source {
  let isReady = false;
  let known: Version | undefined;
  const found = (now: Version | undefined): void => {
    const before = known;
    known = now;
    if (isReady) {
      for (const { type, zxid } of changesBetween("children", before, now)) events.change(type, path, zxid);
      return;
    }
    isReady = true;
    events.ready();
  };
  const list = new Rearming(context, "children", path, {
    // A missing znode has no list to watch: the source waits for the znode first.
    read: (reply) => (reply === undefined ? node.start() : found(reply.stat)),
    failed: events.failed,
  });
  const node = new Rearming(context, "exists", path, {
    read(reply) {
      if (reply === undefined) return found(undefined);
      node.stop();
      list.start();
    },
    failed: events.failed,
  });
  list.start();
  return {
    close() {
      list.stop();
      node.stop();
    },
  };
}

interface TreeNode {
  readonly path: string;
  readonly node: Rearming<"exists">;
  readonly list: Rearming<"children">;
  readonly children: Set<string>;
  version: Version | undefined;
}

/**
 * Reports the changes of a znode and everything below it. It sets two one-shot watches on each znode, and finds changes by comparing. It reports
 * parents before children.
 */
export function treeSource(context: SourceContext, root: string, events: SourceEvents): Source {
  return new TreeSource(context, root, events);
}

class TreeSource implements Source {
  readonly #context: SourceContext;
  readonly #root: string;
  readonly #events: SourceEvents;
  readonly #nodes = new Map<string, TreeNode>();
  /** The reads for which the first walk still waits: they give the state to compare with, not changes. */
  readonly #outstanding = new Set<object>();
  #isReady = false;

  constructor(context: SourceContext, root: string, events: SourceEvents) {
    this.#context = context;
    this.#root = root;
    this.#events = events;
    this.#visit(root, true);
  }

  close(): void {
    for (const { node, list } of this.#nodes.values()) {
      node.stop();
      list.stop();
    }
    this.#nodes.clear();
  }

  #visit(path: string, isBaseline: boolean): void {
    const entry: TreeNode = {
      path,
      node: new Rearming(this.#context, "exists", path, {
        read: (reply) => this.#nodeRead(entry, reply?.stat),
        failed: (error) => this.#events.failed(error),
      }),
      list: new Rearming(this.#context, "children", path, {
        read: (reply) => this.#listRead(entry, reply?.children),
        failed: (error) => this.#listFailed(entry, error),
      }),
      children: new Set(),
      version: undefined,
    };
    this.#nodes.set(path, entry);
    if (isBaseline) {
      this.#outstanding.add(entry.node);
      this.#outstanding.add(entry.list);
    }
    entry.node.start();
    entry.list.start();
  }

  #nodeRead(entry: TreeNode, stat: Stat | undefined): void {
    const { path, version: before } = entry;
    entry.version = stat;
    if (before !== undefined && before.czxid !== stat?.czxid) {
      this.#removeBelow(entry);
      // A list read meanwhile may have been the new znode's already, and its children are gone with the rest.
      if (stat !== undefined) entry.list.stop();
    }
    if (!this.#outstanding.has(entry.node)) {
      for (const { type, zxid } of changesBetween("data", before, stat)) this.#events.change(type, path, zxid);
    }
    // A missing znode may return: its `exists` watch waits until the parent's list shows that it is gone.
    if (stat !== undefined) entry.list.start();
    this.#arrived(entry.node);
  }

  #listRead(entry: TreeNode, names: readonly string[] | undefined): void {
    if (names !== undefined) {
      const present = new Set(names);
      for (const name of entry.children) {
        if (!present.has(name)) this.#remove(joinPath(entry.path, name));
      }
      const isBaseline = this.#outstanding.has(entry.list);
      for (const name of names) {
        if (entry.children.has(name)) continue;
        entry.children.add(name);
        this.#visit(joinPath(entry.path, name), isBaseline);
      }
    }
    this.#arrived(entry.list);
  }

  /** If a znode may not be listed, everything below it stays unknown. */
  #listFailed(entry: TreeNode, error: Error): void {
    if (!(error instanceof NoAuthError) || entry.path === this.#root) return this.#events.failed(error);
    this.#arrived(entry.list);
  }

  /** Removes the deepest znodes first. */
  #remove(path: string): void {
    const entry = this.#nodes.get(path);
    if (entry === undefined) return;
    this.#removeBelow(entry);
    if (entry.version !== undefined) this.#events.change("deleted", path, -1n);
    this.#nodes.delete(path);
    this.#nodes.get(parentPath(path))?.children.delete(nodeName(path));
    entry.node.stop();
    entry.list.stop();
    this.#arrived(entry.node);
    this.#arrived(entry.list);
  }

  #removeBelow(entry: TreeNode): void {
    for (const name of entry.children) this.#remove(joinPath(entry.path, name));
  }

  #arrived(reading: object): void {
    this.#outstanding.delete(reading);
    if (this.#isReady || this.#outstanding.size > 0) return;
    this.#isReady = true;
    this.#events.ready();
  }
}

export interface Readings<Kind extends OneShotKind> {
  /**
   * Called with each newer state, undefined for a missing znode, and with the event that led to the read. For `data` and `children` of a missing
   * znode no watch is left: `start()` begins again.
   */
  read(reply: OneShotReplies[Kind] | undefined, event: WatchEvent | undefined): void;
  failed(error: Error): void;
}

/** Lists up to this length are read again as soon as they change. */
const shortList = 100;
const maxRestMs = 2_000;

/**
 * Keeps one path under a one-shot watch: reads and arms in one request, and again after each event. The next read finds everything that has happened
 * since the event. A long list that changes all the time is read less often, a millisecond later for each name: many clients may follow it.
 */
class Rearming<Kind extends OneShotKind> {
  readonly #context: SourceContext;
  readonly #kind: Kind;
  readonly #path: string;
  readonly #readings: Readings<Kind>;
  #shot: OneShot<Kind> | undefined;
  #isRunning = false;
  /** Grows with each stop: answers to requests from before a stop do not count. */
  #run = 0;
  /** The moment, by `performance.now()`, from which the list may be read again. */
  #restedAt = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(context: SourceContext, kind: Kind, path: string, readings: Readings<Kind>) {
    this.#context = context;
    this.#kind = kind;
    this.#path = path;
    this.#readings = readings;
  }

  /** Does nothing if it runs already. */
  start(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#read(undefined);
  }

  stop(): void {
    this.#isRunning = false;
    this.#run++;
    timers.clearTimeout(this.#timer);
    this.#shot?.cancel();
    this.#shot = undefined;
  }

  #read(event: WatchEvent | undefined): void {
    if (!this.#isRunning) return;
    const run = this.#run;
    this.#shot = this.#context.once(this.#context.link, { kind: this.#kind, path: this.#path }, (next) => {
      if (run === this.#run) this.#readRested(next);
    });
    this.#shot.reply.then(
      (reply) => {
        const names = reply !== undefined && "children" in reply ? reply.children.length : 0;
        if (names > shortList) this.#restedAt = timers.performance.now() + Math.min(names, maxRestMs);
        if (run === this.#run) this.#readings.read(reply, event);
      },
      (error: Error) => {
        if (run === this.#run) this.#failed(error, event);
      },
    );
  }

  #readRested(event: WatchEvent): void {
    const restMs = this.#restedAt - timers.performance.now();
    if (restMs <= 0) this.#read(event);
    else this.#timer = timers.setTimeout(() => this.#read(event), restMs);
  }

  #failed(error: Error, event: WatchEvent | undefined): void {
    if (error instanceof NoNodeError) {
      this.#isRunning = false;
      return this.#readings.read(undefined, event);
    }
    const { code } = error as { readonly code?: unknown };
    // This source ends with the session.
    if (code === "SESSION_EXPIRED" || code === "CLOSED") return;
    if (code !== "CONNECTION_LOSS") return this.#readings.failed(error);
    const run = this.#run;
    this.#context.link.whenConnected().then(
      () => {
        if (run === this.#run) this.#read(event);
      },
      () => {},
    );
  }
}
