import { hostname } from "node:os";
import { type Client, type ConnectionState, InvalidArgumentError, type TlsOptions } from "@quorate/core";
import {
  callOptionNames,
  checkClient,
  checkOptions,
  defineCallOptions,
  isWithin,
  type OptionNames,
  onAbort,
  signalOptionNames,
  validatePath,
} from "@quorate/core/internal";
import { type CallOptions, withDeadline } from "@quorate/core/recipe";
import type { Change, ConfigVersion, SearchResult, ServerItem, TreePage, Update, ZnodeView } from "../view.ts";
import { Bulletin } from "./bulletin.ts";
import { ChangeRefusedError } from "./changes/change-refused-error.ts";
import { versionsOf } from "./changes/config-text.ts";
import { makeChange } from "./changes/make-change.ts";
import { Picture } from "./picture.ts";
import { watchServers } from "./servers/server-watch.ts";
import { search, treePage } from "./tree/tree-page.ts";
import { znodeView } from "./tree/znode-view.ts";

export interface InspectionOptions extends CallOptions {
  /** The subtree to inspect. Default `/`. */
  readonly path?: string | undefined;
  /** Whether the page may write to ZooKeeper. Default false. */
  readonly allowChanges?: boolean | undefined;
  /**
   * TLS options for the connections that query the servers' roles. Pass the same as to the client. Default: plain text.
   */
  readonly tls?: TlsOptions | undefined;
}

const inspectionOptions: OptionNames<InspectionOptions> = defineCallOptions({
  path: true,
  allowChanges: true,
  tls: true,
  signal: true,
  timeoutMs: true,
});

export interface TreeOptions extends CallOptions {
  /** The `next` value of the previous page. Default: the first page. */
  readonly after?: string | undefined;
}

const treeOptions: OptionNames<TreeOptions> = defineCallOptions({ after: true, signal: true, timeoutMs: true });

export interface ChangeOptions extends CallOptions {
  /** The author to record in a configuration's history. Default `inspector@<host name>`. */
  readonly author?: string | undefined;
}

const changeOptions: OptionNames<ChangeOptions> = defineCallOptions({ author: true, signal: true, timeoutMs: true });

/**
 * A live view of all recipe state in ZooKeeper. It caches the names and stats of all znodes, about 1 KB each, and keeps
 * them current with one watch. A change therefore costs the servers one event and one read, and browsing the tree costs
 * them nothing.
 */
export class Inspection implements AsyncDisposable {
  readonly path: string;
  readonly #client: Client;
  readonly #options: InspectionOptions;
  readonly #stop = new AbortController();
  readonly #bulletin: Bulletin;
  readonly #picture: Picture;
  readonly #following: Promise<unknown>;
  #asking: { readonly stop: AbortController; readonly ended: Promise<void> } | undefined;
  #servers: readonly ServerItem[] = [];

  private constructor(client: Client, options: InspectionOptions) {
    const { path = "/", signal } = options;
    this.path = path;
    this.#client = client;
    this.#options = options;
    this.#bulletin = new Bulletin(
      () => this.#picture.tenures,
      (count) => this.#askServers(count > 0),
    );
    this.#picture = new Picture(client, path, this.#bulletin, this.#stop.signal);
    this.#following = Promise.all([this.#picture.ended, this.#followConnection()]);
    onAbort(signal, () => void this.close());
  }

  /**
   * Resolves when the client is connected. The tree loads in the background: see `complete` in the updates. Aborting
   * the signal later closes the inspection.
   *
   * @throws InvalidArgumentError; TimeoutError; AbortedError; ClosedError
   */
  static async open(client: Client, options: InspectionOptions = {}): Promise<Inspection> {
    const { path = "/", signal, timeoutMs } = options;
    const context = { op: "inspect", path };
    checkClient(client, context);
    checkOptions(options, inspectionOptions, context);
    validatePath(path, context.op);
    await client.whenConnected({ signal, timeoutMs });
    return new Inspection(client, options);
  }

  /**
   * Yields a snapshot and then each change, within 200 ms unless very large items change. For a slow consumer, the
   * changes of each item are merged. While there is a consumer, the inspection polls the servers' roles every five
   * seconds. Ends when `signal` aborts, or when the inspection or the client is closed.
   *
   * @throws the server's error, if the tree cannot be watched
   */
  updates(options: { readonly signal?: AbortSignal | undefined } = {}): AsyncIterableIterator<Update, void, undefined> {
    checkOptions(options, signalOptionNames, { op: "updates" });
    return this.#bulletin.follow(options.signal);
  }

  /**
   * The next 200 children, from the cache. Empty if the znode does not exist. Omits names longer than 1,000 characters.
   */
  tree(path: string, options: TreeOptions = {}): Promise<TreePage> {
    return this.#within("tree", path, options, treeOptions, async () =>
      treePage(await this.#picture.tree, path, options.after),
    );
  }

  /**
   * Reads a znode from the servers. Returns up to 1 MB of text, decompressed if it is gzip, or up to 4 KB of binary
   * data.
   *
   * @throws NoNodeError; TimeoutError; AbortedError; ClosedError
   */
  znode(path: string, options: CallOptions = {}): Promise<ZnodeView> {
    return this.#within("znode", path, options, callOptionNames, (inner) => znodeView(this.#client, path, inner));
  }

  /** The first 200 znodes whose name contains `text`, from the cache. */
  search(text: string, options: CallOptions = {}): Promise<SearchResult> {
    return this.#within("search", this.path, options, callOptionNames, async () => {
      const tree = await this.#picture.tree;
      return search(tree.entries(), text);
    });
  }

  /**
   * The stored versions of a configuration, newest first. A configuration without a history has one version.
   *
   * @throws ChangeRefusedError if they exceed 16 MB in total; ConfigInvalidError if the current version is not text;
   *   NoAuthError; TimeoutError; AbortedError; ClosedError
   */
  configVersions(path: string, options: CallOptions = {}): Promise<readonly ConfigVersion[]> {
    return this.#within("configVersions", path, options, callOptionNames, async (inner) => {
      const tree = await this.#picture.tree;
      return versionsOf({ client: this.#client, tree, path, author: defaultAuthor }, inner);
    });
  }

  /**
   * Applies a change that a user has requested.
   *
   * @throws ChangeRefusedError, also without `allowChanges`; BadVersionError on a version conflict; the errors of the
   *   recipe that applies the change
   */
  change(change: Change, options: ChangeOptions = {}): Promise<void> {
    return this.#within("change", change.path, options, changeOptions, async (inner) => {
      const { path } = change;
      if (this.#options.allowChanges !== true) {
        throw new ChangeRefusedError("this inspector is read-only: it was started without allowChanges", { path });
      }
      const [tree, client, { author = defaultAuthor }] = [await this.#picture.tree, this.#client, options];
      await makeChange({ client, tree, author, itemAt: (kind, at) => this.#picture.itemAt(kind, at) }, change, inner);
    });
  }

  /** Ends all updates and removes the watch. The client stays open. Idempotent; never rejects. */
  async close(): Promise<void> {
    this.#stop.abort();
    this.#bulletin.end();
    this.#askServers(false);
    await Promise.all([this.#following, this.#asking?.ended]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #within<Options extends CallOptions, T>(
    op: string,
    path: string,
    options: Options,
    names: OptionNames<Options>,
    run: (inner: CallOptions) => Promise<T>,
  ): Promise<T> {
    const { signal, timeoutMs } = options;
    return withDeadline({ signal, timeoutMs }, { op, path }, async (inner) => {
      checkOptions(options, names, { op, path });
      validatePath(path, op);
      if (!isWithin(path, this.path))
        throw new InvalidArgumentError(`${path} is outside the inspected subtree ${this.path}`, { op, path });
      return run(inner);
    });
  }

  async #followConnection(): Promise<void> {
    for await (const state of this.#client.states({ signal: this.#stop.signal })) {
      this.#bulletin.tell({ connection: shownStates[state] });
    }
    this.#bulletin.end();
  }

  #askServers(isWanted: boolean): void {
    if (isWanted === (this.#asking !== undefined && !this.#asking.stop.signal.aborted)) return;
    if (!isWanted || this.#stop.signal.aborted) return this.#asking?.stop.abort();
    const stop = new AbortController();
    const tell = (servers: readonly ServerItem[]): void => {
      const gone = this.#servers.filter(({ path }) => !servers.some((server) => server.path === path));
      this.#servers = servers;
      this.#bulletin.publish(servers, gone);
    };
    this.#asking = { stop, ended: watchServers(this.#client, this.#options.tls, tell, stop.signal) };
  }
}

const defaultAuthor = `inspector@${hostname()}`;

const shownStates: Readonly<Record<ConnectionState, Update["connection"]>> = {
  connecting: "suspended",
  connected: "connected",
  suspended: "suspended",
  lost: "lost",
  closed: "lost",
};
