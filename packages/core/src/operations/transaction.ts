import type { MultiOperation, MultiResult, Stat } from "@quorate/protocol";
import {
  bytesOf,
  callOptionNames,
  checkedVersion,
  checkOptions,
  type Data,
  defineOptions,
  type OptionNames,
  validatePath,
} from "../arguments/arguments.ts";
import type { CallOptions } from "../async/deadline.ts";
import { InvalidArgumentError } from "../errors/client-errors.ts";
import {
  type CreateNodeOptions,
  type CreationDefaults,
  createNodeOptions,
  creation,
  withServerPath,
} from "./creation.ts";
import type { RequestExecutor } from "./request-executor.ts";

/** The result of one operation of a committed transaction. */
export type TransactionResult =
  | { readonly op: "check"; readonly path: string }
  /** Servers before 3.7.2, 3.8.2 and 3.9.0 tell the stat of containers and TTL nodes only; it is undefined for others. */
  | { readonly op: "create"; readonly path: string; readonly stat: Stat | undefined }
  | { readonly op: "set"; readonly path: string; readonly stat: Stat }
  | { readonly op: "delete"; readonly path: string };

/** The stat that a `set` in a transaction returned. A negative index counts from the end. */
export function statAt(results: readonly TransactionResult[], index: number): Stat {
  const result = results.at(index);
  if (result?.op !== "set") throw new TypeError(`operation ${index} of the transaction must be a set`);
  return result.stat;
}

/** Collects writes and commits them as one: all or none. Each method checks its arguments at once. Good for one `commit()`. */
export interface Transaction {
  /** Fails the transaction unless the znode exists and has this version (-1, the default: any). */
  check(path: string, version?: number): this;
  create(path: string, data?: Data, options?: CreateNodeOptions): this;
  set(path: string, data: Data, options?: { readonly version?: number | undefined }): this;
  delete(path: string, options?: { readonly version?: number | undefined }): this;
  /**
   * Applies everything or nothing. The client never repeats it over connection loss: its fate is unknown then.
   *
   * @returns one result for each operation, in order
   * @throws UnsupportedError, before anything is sent, if the driver has no transactions; the ServerError of the first operation that failed, with
   *   its `index`
   */
  commit(callOptions?: CallOptions): Promise<TransactionResult[]>;
}

export class CallerTransaction implements Transaction {
  readonly #caller: RequestExecutor;
  readonly #defaults: CreationDefaults;
  readonly #operations: MultiOperation[] = [];
  #committed = false;

  constructor(caller: RequestExecutor, defaults: CreationDefaults) {
    this.#caller = caller;
    this.#defaults = defaults;
  }

  check(path: string, version?: number): this {
    validatePath(path, "check");
    return this.#add({ op: "check", path, version: checkedVersion(version, { op: "check", path }) });
  }

  create(path: string, data?: Data, options: CreateNodeOptions = {}): this {
    checkOptions(options, createNodeOptions, { op: "create", path });
    this.#operations.push(withServerPath(creation(path, data, options, this.#defaults), this.#caller.chroot));
    return this;
  }

  set(path: string, data: Data, options: VersionOption = {}): this {
    validatePath(path, "set");
    const version = versionIn(options, "set", path);
    return this.#add({ op: "setData", path, data: bytesOf(data, { op: "set", path }), version });
  }

  delete(path: string, options: VersionOption = {}): this {
    validatePath(path, "delete");
    return this.#add({ op: "delete", path, version: versionIn(options, "delete", path) });
  }

  async commit(callOptions: CallOptions = {}): Promise<TransactionResult[]> {
    checkOptions(callOptions, callOptionNames, { op: "transaction" });
    if (this.#committed) throw new InvalidArgumentError("this transaction was committed before", { op: "transaction" });
    this.#committed = true;
    if (this.#operations.length === 0) return [];
    const { results } = await this.#caller.call({ op: "multi", operations: this.#operations }, "write", callOptions);
    return results.map((result, index) => this.#resultOf(result, this.#operations[index] as MultiOperation));
  }

  #add(operation: MultiOperation): this {
    this.#operations.push({ ...operation, path: this.#caller.chroot.toServer(operation.path) });
    return this;
  }

  #resultOf(result: MultiResult, { path }: MultiOperation): TransactionResult {
    const { toClient } = this.#caller.chroot;
    switch (result.op) {
      case "create":
        return { op: "create", path: toClient(result.path), stat: undefined };
      case "create2":
        return { op: "create", path: toClient(result.path), stat: result.stat };
      case "setData":
        return { op: "set", path: toClient(path), stat: result.stat };
      case "delete":
      case "check":
        return { op: result.op, path: toClient(path) };
      default:
        throw new TypeError(`a committed transaction cannot answer with ${result.op}`);
    }
  }
}

interface VersionOption {
  readonly version?: number | undefined;
}

const versionOption: OptionNames<VersionOption> = defineOptions({ version: true });

/** @throws InvalidArgumentError */
function versionIn(options: VersionOption, op: string, path: string): number {
  checkOptions(options, versionOption, { op, path });
  return checkedVersion(options.version, { op, path });
}
