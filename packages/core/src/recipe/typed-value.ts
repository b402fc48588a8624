import { QuorateError, type QuorateErrorDetails, type Stat } from "@quorate/protocol";
import { callOptionNames } from "../arguments/arguments.ts";
import { pause } from "../async/abort.ts";
import { type CallOptions, withCallerSignal } from "../async/deadline.ts";
import type { Client } from "../client/client.ts";
import type { Outcome } from "../errors/client-errors.ts";
import { NoNodeError } from "../errors/server-errors.ts";
import type { Znode } from "../operations/znode-types.ts";
import { AttemptQueue } from "./attempt-queue.ts";
import { type CompareAndSetOptions, compareAndSet, conflictBackoffMs } from "./compare-and-set.ts";
import {
  type EncodedValue,
  type Format,
  formatIssue,
  type Invalid,
  type InvalidReason,
  type ValueIssue,
} from "./format.ts";

export interface TypedValueOptions<Value, E extends InvalidValueError>
  extends Pick<CompareAndSetOptions, "acl" | "parents"> {
  readonly format: Format<Value>;
  /** The value while the znode is missing or empty. It is checked when it is first needed, and is never written by itself. Default: none. */
  readonly standIn?: unknown;
  /** The recipe's own error for a value that does not fit. */
  readonly InvalidError: new (
    about: string,
    details: InvalidValueDetails,
  ) => E;
}

/** A znode whose data is a value: codec and schema read it, and compare-and-set changes it. */
export class TypedValue<Value, E extends InvalidValueError = InvalidValueError> {
  readonly path: string;
  readonly format: Format<Value>;
  readonly #client: Client;
  readonly #options: TypedValueOptions<Value, E>;
  readonly #queue = new AttemptQueue();
  /** The number of changes in progress. */
  #changes = 0;
  /** The bytes of the stand-in value: each reader gets its own copy from them. */
  #standIn: Uint8Array | undefined;

  constructor(client: Client, path: string, options: TypedValueOptions<Value, E>) {
    this.path = path;
    this.format = options.format;
    this.#client = client;
    this.#options = options;
  }

  /** @throws the recipe's error if the stand-in value does not fit */
  async read(node: Znode | undefined, op: string): Promise<Present<Value> | { readonly kind: "missing" } | Invalid> {
    const reading = node === undefined ? ({ kind: "missing" } as const) : await this.format.read(node.data);
    if (reading.kind === "value") return { ...reading, isStored: true };
    if (reading.kind === "invalid" || this.#options.standIn === undefined) return reading;
    this.#standIn ??= (await this.written(this.#options.standIn, op, "the initial value")).data;
    const standIn = await this.format.read(this.#standIn);
    return standIn.kind === "value" ? { ...standIn, isStored: false } : standIn;
  }

  /** @throws the recipe's error if the znode holds a value that does not fit; NoNodeError if there is no value */
  async valueIn(node: Znode | undefined, op: string): Promise<Present<Value>> {
    const reading = await this.read(node, op);
    if (reading.kind === "value") return reading;
    if (reading.kind === "missing") throw new NoNodeError(noNodeCode, { op, path: this.path });
    throw this.refusal("what is stored is refused", reading, op, node);
  }

  /** @throws the recipe's error for a value that no reader could read */
  async written(value: unknown, op: string, name = "the value"): Promise<EncodedValue<Value>> {
    const written = await this.format.write(value);
    if (written.kind === "value") return written;
    throw this.refusal(`${name} is refused`, written, op);
  }

  /** @param node the znode that holds the value; default none: the value was about to be written */
  refusal(what: string, { reason, issues }: Invalid, op: string, node?: Znode): E {
    const { version, mzxid } = node?.stat ?? {};
    const { path } = this;
    return new this.#options.InvalidError(`${op} ${path}: ${what}`, { op, path, reason, issues, version, mzxid });
  }

  /**
   * Changes the value by compare-and-set. `attempt` reads the znode, and writes over the version that it read. If it returns undefined, because
   * someone else wrote first, it is called again after a random time. Retries run one at a time, and so do first attempts while many
   * changes are in progress.
   *
   * @throws the errors of `attempt` and of `compareAndSet()`; TimeoutError, AbortedError with the `outcome`
   */
  change<Result>(
    op: string,
    callOptions: CallOptions,
    attempt: (write: Write, inner: CallOptions, overtaken: number) => Promise<Result | undefined>,
  ): Promise<Result> {
    let outcome: Outcome = "not-applied";
    const { path, format } = this;
    const { acl, parents } = this.#options;
    return withCallerSignal(
      callOptions,
      { op, path, options: callOptionNames, outcome: () => outcome },
      async (inner) => {
        const write: Write = async (base, data, together) => {
          outcome = "unknown";
          const bytes = format.packedLike(base?.data, data);
          const result = await compareAndSet(this.#client, path, base, bytes, { ...inner, acl, parents, ...together });
          if (result.kind === "written") return result.stat;
          outcome = "not-applied";
          return undefined;
        };
        const isCrowded = ++this.#changes > maxConcurrentChanges;
        try {
          for (let overtaken = 0; ; overtaken++) {
            const run = (): Promise<Result | undefined> => attempt(write, inner, overtaken);
            const result = await (overtaken === 0 && !isCrowded ? run() : this.#queue.run(inner.signal, run));
            if (result !== undefined) return result;
            await pause(conflictBackoffMs(overtaken), inner.signal);
          }
        } finally {
          this.#changes--;
        }
      },
    );
  }
}

const noNodeCode = -101;

/** Further changes wait locally, where they cost no requests. */
const maxConcurrentChanges = 64;

/** The current value. */
export interface Present<Value> {
  readonly kind: "value";
  readonly value: Value;
  /** False for the stand-in value while nothing is stored. */
  readonly isStored: boolean;
}

/** Writes over `base` and over nothing else, like `compareAndSet()`. Undefined if someone else wrote first. */
export type Write = (
  base: Znode | undefined,
  data: Uint8Array,
  options?: Pick<CompareAndSetOptions, "isIdempotent" | "isUnconditional" | "transaction">,
) => Promise<Stat | undefined>;

/** The details of a value that does not fit. */
export interface InvalidValueDetails extends QuorateErrorDetails, Pick<Invalid, "reason" | "issues"> {
  /** The version of the znode that holds the value; undefined if the value was about to be written. */
  readonly version?: number | undefined;
  readonly mzxid?: bigint | undefined;
}

/** A value does not fit: a znode holds it, or the recipe refused it before anything was sent. Each recipe has its own subclass with a code. */
export abstract class InvalidValueError extends QuorateError {
  static override readonly name: string = "InvalidValueError";
  readonly reason: InvalidReason;
  /** The offences and their places, without any value. */
  readonly issues: readonly ValueIssue[];

  constructor(about: string, details: Partial<InvalidValueDetails> = {}) {
    const { reason = "undecodable", issues = [] } = details;
    const offences = issues.map(formatIssue).join("; ");
    super(offences === "" ? about : `${about}: ${offences}`, details);
    this.reason = reason;
    this.issues = issues;
  }
}
