import { hostname } from "node:os";
import { pid } from "node:process";
import { type Client, InvalidArgumentError, type Lease } from "@quorate/core";
import {
  callOptionNames,
  checkClient,
  checkOptions,
  cleanupTimeoutMs,
  defineOptions,
  deleteOwnNode,
  joinPath,
  NodeLease,
  type OptionNames,
  requireCapability,
  validatePath,
} from "@quorate/core/internal";
import { type CallOptions, withDeadline } from "@quorate/core/recipe";
import { checkCount } from "../counts.ts";
import { type Entered, enter } from "./enter.ts";
import { leave } from "./leave.ts";
import { type Rendezvous, type RoundEnding, readyName } from "./look.ts";

export interface DoubleBarrierOptions {
  /**
   * The number of members that must be there before anybody passes, 1 to 500. All members must give the same number. More may enter: see
   * `enter()`.
   */
  readonly members: number;
  /** The name of this member for the others: see `BarrierRound`. Need not be unique. Default `<pid>@<host name>`. */
  readonly id?: string;
}

const barrierOptions: OptionNames<DoubleBarrierOptions> = defineOptions({ members: true, id: true });

/**
 * The stay inside the barrier: a lease on a place among the members. `signal` aborts when the others may take this member for gone. `release()`,
 * like the end of an `await using`, leaves without waiting for the others.
 */
export interface BarrierStay extends Lease {
  /** The ids of the members at the time of entry, this one included. Members of other clients appear with the names of their znodes. */
  readonly members: readonly string[];
}

/** The result of a round, from `leave()`. */
export interface BarrierRound {
  /** The number of members that took part. */
  readonly members: number;
  /** The ids of members that were gone without having left: their sessions had ended, or somebody had deleted their znodes. */
  readonly lost: readonly string[];
  /** Members with an unknown end: those of other clients, by their znodes' names, or all members if nobody recorded the end of the round. */
  readonly unknown: readonly string[];
}

/**
 * Members begin together and end together: nobody passes `enter()` before `members` are there, and nobody passes `leave()` before all have left
 * or died. It serves one round after the other. The layout is Curator's `DistributedDoubleBarrier`: `<path>/<uuid>`, ephemeral, and
 * `<path>/ready`.
 *
 * One object is one member, in one round at a time. The data of `ready` and of the path itself holds the members' knowledge of each other. Needs
 * transactions.
 */
export class DoubleBarrier {
  /** The barrier's directory. Made when needed, as a container if the servers support containers. */
  readonly path: string;
  readonly #barrier: Rendezvous;
  /** Znodes of this member that may still exist. */
  readonly #former = new Set<string>();
  #isEntering = false;
  #inside: Inside | undefined;

  /** @throws InvalidArgumentError on a bad path or option */
  constructor(client: Client, path: string, options: DoubleBarrierOptions) {
    checkClient(client, { op: "new DoubleBarrier", path });
    validatePath(path, "doubleBarrier");
    checkOptions(options, barrierOptions, { op: "new DoubleBarrier", path });
    const { members, id = `${pid}@${hostname()}` } = options;
    checkCount(members, "members", path, 500);
    if (typeof id !== "string" || id === "") throw new InvalidArgumentError("id is not a text", { op: "enter", path });
    this.path = path;
    this.#barrier = { client, path, ready: joinPath(path, readyName), size: members, id };
  }

  /**
   * Enters, and waits until `members` have entered. Goes on over connection loss, lost sessions and deletion of its znode. While a round is
   * under way, one more member passes at once and takes part in it. While a round is ending, a new member waits for the next one. After a
   * rejection, whatever the reason, no znode of this member stays: it is removed in the background, at the latest by the end of the session.
   *
   * @throws CountMismatchError if the others have another number of members; TimeoutError, AbortedError by the bounds; InvalidArgumentError if
   *   this object is inside or entering already; UnsupportedError, before anything is sent, if the driver has no transactions; ServerError;
   *   ClosedError
   */
  async enter(callOptions: CallOptions = {}): Promise<BarrierStay> {
    const context = { op: "enter", path: this.path, options: callOptionNames };
    requireCapability(this.#barrier.client, "transactions", context);
    if (this.#isEntering || this.#inside?.lease.isOver === false) {
      throw new InvalidArgumentError(
        `a member of ${this.path} is inside or entering already: make another one`,
        context,
      );
    }
    this.#isEntering = true;
    try {
      this.#inside = await withDeadline(
        callOptions,
        context,
        async ({ signal }) => this.#stay(await enter(this.#barrier, this.#former, signal)),
        ({ lease }) => lease.forsake(),
        cleanupTimeoutMs(this.#barrier.client),
      );
      return this.#inside.lease;
    } finally {
      this.#isEntering = false;
    }
  }

  /**
   * Leaves, and waits until all members that were inside have left or died. If it rejects by its bounds, this member has still left, and no
   * longer waits for the others.
   *
   * @throws LeaseLostError if this member was lost while inside: the others are told so; TimeoutError, AbortedError by the bounds;
   *   InvalidArgumentError if it is not inside; ServerError; ClosedError
   */
  async leave(callOptions: CallOptions = {}): Promise<BarrierRound> {
    const context = { op: "leave", path: this.path };
    checkOptions(callOptions, callOptionNames, context);
    const inside = this.#inside;
    if (inside === undefined) throw new InvalidArgumentError(`this member of ${this.path} is not inside`, context);
    this.#inside = undefined;
    const { entered, lease } = inside;
    try {
      lease.assertHeld();
    } catch (error) {
      void lease.forsake();
      throw error;
    }
    let ending: RoundEnding | undefined;
    lease.takeBack = async () => {
      const leaving = async ({ signal }: CallOptions): Promise<RoundEnding> => {
        try {
          return await leave(this.#barrier, entered, { signal, waits: true });
        } catch (error) {
          if (signal?.aborted === true) await this.#leaveUnseen(entered);
          throw error;
        }
      };
      ending = await withDeadline(callOptions, context, leaving, undefined, cleanupTimeoutMs(this.#barrier.client));
    };
    await lease.release();
    this.#former.delete(entered.path);
    const { size = 0, lost = {}, unknown = {} } = ending ?? {};
    return { members: size, lost: Object.values(lost), unknown: Object.values(unknown) };
  }

  #stay(entered: Entered): Inside {
    return { entered, lease: new Stay(entered, this.#barrier.client, () => this.#walkOut(entered)) };
  }

  async #walkOut(entered: Entered): Promise<void> {
    try {
      await leave(this.#barrier, entered, { signal: entered.session.signal, waits: false });
    } catch (error) {
      if (!entered.session.signal.aborted) throw error;
    }
  }

  /** Leaves for a caller that no longer waits. */
  async #leaveUnseen(entered: Entered): Promise<void> {
    try {
      await this.#walkOut(entered);
    } catch (error) {
      this.#barrier.client.logger.error(`could not leave the double barrier ${this.path}`, { error });
    }
  }
}

interface Inside {
  readonly entered: Entered;
  readonly lease: Stay;
}

class Stay extends NodeLease implements BarrierStay {
  readonly members: readonly string[];
  /** Gives the place back. */
  takeBack: () => Promise<void>;
  readonly #entered: Entered;

  constructor(entered: Entered, { logger }: Client, takeBack: () => Promise<void>) {
    const { session, path, czxid, roster, watch } = entered;
    super({
      session,
      path,
      czxid,
      fencingToken: czxid,
      subject: `place inside the double barrier ${path}`,
      onSuspended: "hold-until-deadline",
      logger,
      watch,
      giveBack: () => this.takeBack(),
    });
    this.#entered = entered;
    this.takeBack = takeBack;
    this.members = [...Object.values(roster.members), ...Object.values(roster.guests)];
  }

  /** Gives the place back unused. The others see this member as lost. */
  async forsake(): Promise<void> {
    this.takeBack = () => deleteOwnNode(this.#entered.session, this.path);
    await this[Symbol.asyncDispose]();
  }

  /** Whether the place was lost or given back. Looks at the clock itself. */
  get isOver(): boolean {
    try {
      this.assertHeld();
      return false;
    } catch {
      return true;
    }
  }
}
