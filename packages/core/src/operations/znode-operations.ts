import { type Acl, type ClientInfo, CreateMode, type Operation, type Stat } from "@quorate/protocol";
import {
  bytesOf,
  callOptionNames,
  checkedFlag,
  checkedVersion,
  checkOptions,
  type Data,
  validatePath,
} from "../arguments/arguments.ts";
import type { CallOptions } from "../async/deadline.ts";
import type { Capability } from "../driver/capability.ts";
import { InvalidArgumentError } from "../errors/client-errors.ts";
import { ignoreNoNode, NoNodeError, NotEmptyError } from "../errors/server-errors.ts";
import { checkAcl } from "../znode/acl.ts";
import { ancestors, isWithin, joinPath } from "../znode/path.ts";
import {
  type CreateOperation,
  type CreateOptions,
  type CreationDefaults,
  checkedParents,
  createContainerOrPersistent,
  createOptions,
  createParents,
  createProtected,
  creation,
  isSequential,
  type Parents,
  protectedPath,
  withServerPath,
} from "./creation.ts";
import {
  type CallBounds,
  quorumSync,
  type RequestExecutor,
  storedVersion,
  subject,
  withinAll,
} from "./request-executor.ts";
import { CallerTransaction, type Transaction } from "./transaction.ts";
import {
  type BasicOperations,
  type Created,
  type DeleteOptions,
  deleteOptions,
  type NodeAcl,
  type SyncOptions,
  syncOptions,
  type VersionOptions,
  versionOptions,
  type Znode,
} from "./znode-types.ts";

/**
 * The operations on znodes. They are the same on a client (in its current session) and on one session (never replayed into the next).
 *
 * Operations that are called in one go are answered in that order, and settle in that order: each plain operation awaits its answer and nothing else.
 *
 * All reject with: InvalidArgumentError before anything is sent; the ServerError subclass of the server's answer; TimeoutError and AbortedError by
 * their bounds; ConnectionLossError when no server could be reached or, for a write, when its answer was lost (`outcome: "unknown"`);
 * SessionExpiredError; ClosedError; UnsupportedError, before anything is sent, if the driver or the server in use cannot do it.
 */
export abstract class ZnodeOperations implements BasicOperations {
  protected abstract readonly caller: RequestExecutor;
  protected abstract readonly defaultAcl: readonly Acl[];

  /**
   * The capabilities that the driver and the server in use share. Operations that need another one reject at once with UnsupportedError. Between two
   * servers, these are the capabilities with the last server; before the session's first server, they are the driver's.
   */
  get capabilities(): ReadonlySet<Capability> {
    return this.caller.capabilities;
  }

  /**
   * Creates a znode. Without `data` it has none: null, or no bytes if the driver cannot write null (see `capabilities`).
   *
   * @throws NodeExistsError, NoNodeError (no parent, unless `parents`), NoChildrenForEphemeralsError
   */
  async create(path: string, data?: Data, options: CreateOptions = {}): Promise<Created> {
    checkOptions(options, createOptions, { op: "create", path });
    const operation = creation(path, data, options, this.#defaults);
    const parents = checkedParents(options, path);
    if (checkedFlag("protected", options.protected, { op: "create", path }))
      return await this.#createProtected(operation, parents, options);
    if (parents === false) return this.#created(await this.#askToCreate(operation, options));
    return withinAll(options, { op: "create", path }, (callOptions) =>
      this.#createBranch(operation, parents, callOptions),
    );
  }

  get #defaults(): CreationDefaults {
    return { acl: this.defaultAcl, noData: this.caller.noData };
  }

  #createProtected(operation: CreateOperation, parents: Parents, options: CreateOptions): Promise<Created> {
    const { path } = operation;
    if (!isSequential(options.mode)) {
      throw new InvalidArgumentError("protected goes with sequential modes only", { op: "create", path });
    }
    const findable = { ...operation, path: protectedPath(path, this.caller.random.uuid()) };
    const owner = options.mode === "ephemeral-sequential" ? () => this.caller.sessionId : undefined;
    return withinAll(options, { op: "create", path }, (callOptions) =>
      createProtected({
        operations: this,
        path: findable.path,
        create: () => this.#createBranch(findable, parents, callOptions),
        owner,
        untilKnown: !this.caller.outlivesSession,
        bounds: callOptions,
      }),
    );
  }

  #askToCreate(operation: CreateOperation, callOptions: CallBounds): Promise<Created> {
    return this.caller.call(withServerPath(operation, this.caller.chroot), "write", callOptions);
  }

  #created({ path, stat }: Created): Created {
    return { path: this.caller.chroot.toClient(path), stat };
  }

  async #createBranch(operation: CreateOperation, parents: Parents, callOptions: CallBounds): Promise<Created> {
    let refused: Error | undefined;
    for (;;) {
      try {
        return this.#created(await this.#askToCreate(operation, callOptions));
      } catch (error) {
        if (!(error instanceof NoNodeError) || parents === false) throw error;
        if (refused !== undefined) throw refused;
        const { acl } = operation;
        const request = { op: "create2", data: this.caller.noData, flags: CreateMode.persistent } as const;
        const missing = ancestors(withServerPath(operation, this.caller.chroot).path);
        // This repeats because the servers may remove empty containers between the two calls.
        refused = await createParents(missing, (path) =>
          parents === "container"
            ? createContainerOrPersistent(this.caller, path, acl, callOptions)
            : this.caller.call({ ...request, path, acl }, "write", callOptions),
        );
      }
    }
  }

  /** @throws NoNodeError */
  async get(path: string, callOptions?: CallOptions): Promise<Znode> {
    validatePath(path, "get");
    if (callOptions !== undefined) checkOptions(callOptions, callOptionNames, { op: "get", path });
    const request = { op: "getData", path: this.caller.chroot.toServer(path), watch: false } as const;
    return await this.caller.call(request, "read", callOptions);
  }

  /** @throws NoNodeError, BadVersionError */
  async set(path: string, data: Data, options: VersionOptions = {}): Promise<Stat> {
    validatePath(path, "set");
    checkOptions(options, versionOptions, { op: "set", path });
    const version = (options as CallBounds)[storedVersion] ?? checkedVersion(options.version, { op: "set", path });
    const reply = await this.caller.call(
      { op: "setData", path: this.caller.chroot.toServer(path), data: bytesOf(data, { op: "set", path }), version },
      version === -1 ? "write" : "checked-write",
      options,
    );
    return reply.stat;
  }

  /** @throws NoNodeError, BadVersionError, NotEmptyError */
  async delete(path: string, options: DeleteOptions = {}): Promise<void> {
    validatePath(path, "delete");
    checkOptions(options, deleteOptions, { op: "delete", path });
    const version = checkedVersion(options.version, { op: "delete", path });
    if (checkedFlag("recursive", options.recursive, { op: "delete", path }))
      return deleteRecursively(this, path, options);
    await this.caller.call(
      { op: "delete", path: this.caller.chroot.toServer(path), version },
      version === -1 ? "write" : "checked-write",
      options,
    );
  }

  /** Undefined if the znode does not exist. */
  async exists(path: string, callOptions?: CallOptions): Promise<Stat | undefined> {
    validatePath(path, "exists");
    if (callOptions !== undefined) checkOptions(callOptions, callOptionNames, { op: "exists", path });
    const request = { op: "exists", path: this.caller.chroot.toServer(path), watch: false } as const;
    try {
      return (await this.caller.call(request, "read", callOptions)).stat;
    } catch (error) {
      if (error instanceof NoNodeError) return undefined;
      throw error;
    }
  }

  /**
   * Names of the children, in no particular order.
   *
   * @throws NoNodeError
   */
  async children(path: string, callOptions?: CallOptions): Promise<string[]> {
    validatePath(path, "children");
    if (callOptions !== undefined) checkOptions(callOptions, callOptionNames, { op: "children", path });
    const request = { op: "getChildren", path: this.caller.chroot.toServer(path), watch: false } as const;
    return [...(await this.caller.call(request, "read", callOptions)).children];
  }

  /** @throws NoNodeError, NoAuthError */
  async getAcl(path: string, callOptions?: CallOptions): Promise<NodeAcl> {
    validatePath(path, "getAcl");
    if (callOptions !== undefined) checkOptions(callOptions, callOptionNames, { op: "getAcl", path });
    return await this.caller.call({ op: "getAcl", path: this.caller.chroot.toServer(path) }, "read", callOptions);
  }

  /**
   * Replaces the ACL. `version` is compared with the znode's `aversion`.
   *
   * @throws NoNodeError, BadVersionError, NoAuthError, InvalidAclError
   */
  async setAcl(path: string, acl: readonly Acl[], options: VersionOptions = {}): Promise<Stat> {
    validatePath(path, "setAcl");
    checkAcl(acl, { op: "setAcl", path });
    checkOptions(options, versionOptions, { op: "setAcl", path });
    const version = checkedVersion(options.version, { op: "setAcl", path });
    const reply = await this.caller.call(
      { op: "setAcl", path: this.caller.chroot.toServer(path), acl, version },
      version === -1 ? "write" : "checked-write",
      options,
    );
    return reply.stat;
  }

  /**
   * Lets the server in use catch up with the leader: later reads in this session see all earlier writes.
   *
   * By itself it is not a quorum operation (ZOOKEEPER-1675). The leader answers at once: for a moment it may not have applied a write that another
   * member has answered already. A leader that was cut off and does not know it answers too. With `quorum` the reads miss nothing, for the price of a
   * write.
   */
  async sync(path: string, options: SyncOptions = {}): Promise<void> {
    validatePath(path, "sync");
    checkOptions(options, syncOptions, { op: "sync", path });
    const { quorum, signal, timeoutMs } = options;
    const { caller } = this;
    const onServer = caller.chroot.toServer(path);
    if (checkedFlag("quorum", quorum, { op: "sync", path })) {
      const inner = { signal, timeoutMs, [subject]: { op: "sync", path } };
      return quorumSync(
        (operation) => caller.call(operation, "read", inner),
        caller.capabilities,
        onServer,
        caller.random.uuid(),
      );
    }
    await caller.call({ op: "sync", path: onServer }, "read", options);
  }

  /** Collects several writes that apply as one: all or none. */
  transaction(): Transaction {
    return new CallerTransaction(this.caller, this.#defaults);
  }

  /** Paths of the ephemeral znodes this session owns at or below `prefix`. */
  async ephemerals(prefix: string = "/", callOptions?: CallOptions): Promise<string[]> {
    validatePath(prefix, "ephemerals");
    if (callOptions !== undefined) checkOptions(callOptions, callOptionNames, { op: "ephemerals", path: prefix });
    const { toServer, toClient } = this.caller.chroot;
    const root = toServer(prefix);
    const { ephemerals } = await this.caller.call({ op: "getEphemerals", prefixPath: root }, "read", callOptions);
    // The server compares strings: for /a it gives /ab too.
    return ephemerals.filter((path) => isWithin(path, root)).map(toClient);
  }

  /**
   * Number of znodes below `path`, at any depth.
   *
   * @throws NoNodeError
   */
  async countDescendants(path: string, callOptions?: CallOptions): Promise<number> {
    validatePath(path, "countDescendants");
    if (callOptions !== undefined) checkOptions(callOptions, callOptionNames, { op: "countDescendants", path });
    const request = { op: "getAllChildrenNumber", path: this.caller.chroot.toServer(path) } as const;
    return (await this.caller.call(request, "read", callOptions)).totalNumber;
  }

  /** The identities by which the server knows this session. */
  async whoAmI(callOptions?: CallOptions): Promise<readonly ClientInfo[]> {
    if (callOptions !== undefined) checkOptions(callOptions, callOptionNames, { op: "whoAmI" });
    const request: Operation<"whoAmI"> = { op: "whoAmI" };
    return (await this.caller.call(request, "read", callOptions)).clientInfo;
  }
}

/** Deletes a subtree, deepest first. It also deletes children that others add meanwhile, and accepts that others delete descendants meanwhile. */
function deleteRecursively(operations: BasicOperations, path: string, options: VersionOptions): Promise<void> {
  return withinAll(options, { op: "delete", path }, (callOptions) => {
    const empty = async (node: string): Promise<void> => {
      const names = await operations.children(node, callOptions);
      for (let start = 0; start < names.length; start += width) {
        await Promise.all(names.slice(start, start + width).map((name) => ignoreNoNode(remove(joinPath(node, name)))));
      }
    };
    const remove = async (node: string, version?: number): Promise<void> => {
      for (;;) {
        try {
          return await operations.delete(node, version === undefined ? callOptions : { ...callOptions, version });
        } catch (error) {
          if (!(error instanceof NotEmptyError)) throw error;
          await ignoreNoNode(empty(node));
        }
      }
    };
    return remove(path, options.version);
  });
}

/** The most deletes in flight for each level. */
const width = 128;
