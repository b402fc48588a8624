import { hostname } from "node:os";
import {
  AbortedError,
  type Client,
  ClosedError,
  type Data,
  InvalidArgumentError,
  LeaseLostError,
  type Session,
  SessionExpiredError,
} from "@quorate/core";
import {
  callOptionNames,
  checkClient,
  checkOptions,
  cleanupTimeoutMs,
  defineOptions,
  type NodeLease,
  type OptionNames,
  pause,
  type SuspendedPolicy,
  signalOptionNames,
  stoppable,
  suspendedPolicy,
  validatePath,
} from "@quorate/core/internal";
import {
  acquireLease,
  type CallOptions,
  isPermanentError,
  retryAcrossSessions,
  retryOnConnectionLoss,
  type WaitQueue,
  withDeadline,
} from "@quorate/core/recipe";
import {
  candidateName,
  isOutranked,
  type Leader,
  lineOf,
  observeLeader,
  type Participant,
  readLeader,
  readParticipants,
} from "./participants.ts";
import { LatchTerm, type Term } from "./term.ts";

export interface LeaderLatchOptions {
  /** The name of this participant, for all to see: the data of its znode. Default `<host name>:<process id>`. */
  readonly id?: string | undefined;
  /**
   * The policy for a term when the connection goes away while the session may live. Default `hold-until-deadline`: the term goes on up to
   * `term.validUntil`.
   */
  readonly onSuspended?: SuspendedPolicy | undefined;
  /**
   * A whole number; the highest leads first. When the turn of a candidate with a priority comes, it lets waiting candidates with a higher one go
   * first. A sitting leader stays. Default none: the candidate stands back for nobody, and counts as 0 to others.
   */
  readonly priority?: number | undefined;
}

const latchOptions: OptionNames<LeaderLatchOptions> = defineOptions({ id: true, onSuspended: true, priority: true });

/**
 * One candidate for leadership: at most one candidate of a path leads at a time. The layout is Curator's `LeaderLatch`:
 * `<path>/_c_<uuid>-latch-<sequence>`, ephemeral, its data the participant's id.
 *
 * It contends while `terms()` is iterated or `run()` runs, one of them at a time. It lines up again by itself whatever happens: after a lost
 * session, the deletion of its znode or of the whole path, or a refused create.
 */
export class LeaderLatch {
  /** The latch's directory. Made when needed, as a container if the servers support containers. */
  readonly path: string;
  readonly id: string;
  readonly #client: Client;
  readonly #line: WaitQueue;
  readonly #campaign: Campaign;
  #isContending = false;
  #term: LatchTerm | undefined;

  /** @throws InvalidArgumentError on a bad path or option */
  constructor(client: Client, path: string, options: LeaderLatchOptions = {}) {
    checkClient(client, { op: "new LeaderLatch", path });
    validatePath(path, "latch");
    checkOptions(options, latchOptions, { op: "new LeaderLatch", path });
    const { id = `${hostname()}:${process.pid}`, priority } = options;
    if (typeof id !== "string") throw refused(path, "id", id, "a string");
    const onSuspended = suspendedPolicy(options.onSuspended, { op: "latch", path });
    if (priority !== undefined && !Number.isSafeInteger(priority)) {
      throw refused(path, "priority", priority, "a whole number");
    }
    this.path = path;
    this.id = id;
    this.#client = client;
    this.#line = lineOf(path);
    this.#campaign = { client, line: this.#line, id, priority, onSuspended };
  }

  /** Whether this latch leads right now. Looks at the clock itself. */
  get isLeader(): boolean {
    return this.#term !== undefined && this.#term.isHeld;
  }

  /**
   * Contends, and gives one Term for each win. It contends for the next term when the reader asks for it and the one before is over: lost,
   * resigned or released. So no two terms of a latch overlap, and the old term's work has ended before the new term if the loop's body waits for
   * it.
   *
   * Leaving the loop resigns and withdraws. So does `signal`: its abort finishes the iteration and ends the term at once. The iteration also
   * finishes when the client is closed.
   *
   * @throws InvalidArgumentError, from the iteration, if this latch contends already; a refusal that will not pass, such as NoAuthError
   */
  terms(options: { readonly signal?: AbortSignal | undefined } = {}): AsyncIterableIterator<Term, void, undefined> {
    checkOptions(options, signalOptionNames, { op: "terms", path: this.path });
    return stoppable(options.signal, (signal) => this.#terms(signal, undefined));
  }

  /**
   * Runs `body` as leader. Resolves with the body's result if it returned while it led. If the term is lost or resigned before, `term.signal`
   * tells the body, and `run()` waits for it, drops its result or error, and runs it again in the next term. In the end it gives leadership up.
   *
   * @param callOptions `timeoutMs` for each wait for leadership; `signal` for everything: its abort resigns the term
   * @throws errors of the body while it leads; TimeoutError, AbortedError, ClosedError; as `terms()`
   */
  async run<T>(body: (term: Term) => Promise<T> | T, callOptions: CallOptions = {}): Promise<T> {
    checkOptions(callOptions, callOptionNames, { op: "run", path: this.path });
    const { signal, timeoutMs } = callOptions;
    for await (const term of stoppable(signal, (inner) => this.#terms(inner, timeoutMs))) {
      try {
        const result = await body(term);
        if (!term.isLost) return result;
      } catch (error) {
        if (!term.isLost) throw error;
        this.#client.logger.debug(`leadership ${this.path}: the body failed after its term`, { error });
      }
    }
    const details = { op: "run", path: this.path };
    if (signal?.aborted !== true) throw new ClosedError(`run ${this.path}: the client was closed`, details);
    throw new AbortedError(`run ${this.path}: aborted by the caller's signal`, { ...details, cause: signal.reason });
  }

  /** The leader, after a plain `sync()`; undefined if nobody contends. */
  leader(callOptions: CallOptions = {}): Promise<Leader | undefined> {
    return withDeadline(callOptions, { op: "leader", path: this.path, options: callOptionNames }, (inner) =>
      readLeader(this.#client, this.#line, inner),
    );
  }

  /** All contenders in the order in which they stand in line: the leader first. */
  participants(callOptions: CallOptions = {}): Promise<Participant[]> {
    return withDeadline(callOptions, { op: "participants", path: this.path, options: callOptionNames }, (inner) =>
      readParticipants(this.#client, this.#line, inner),
    );
  }

  /**
   * Follows the leader without contending: gives the leader now, undefined while there is none, and then every newer leader or newer data. A
   * slow reader misses states that newer ones have replaced. While no server is connected, the last known leader stands. Finishes when `signal`
   * aborts or the client is closed.
   *
   * @throws NoAuthError, from the iteration, if the path may not be read
   */
  observe(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<Leader | undefined, void, undefined> {
    checkOptions(options, signalOptionNames, { op: "observe", path: this.path });
    return stoppable(options.signal, (signal) => observeLeader(this.#client, this.#line, signal));
  }

  /**
   * Publishes data as the leader: `leader()` and `observe()` give it until the term ends. A fenced write: the servers apply it only while the
   * term lasts.
   *
   * @throws LeaseLostError if this latch does not lead, nothing was written; ConnectionLossError (`outcome: "unknown"`); by its bounds
   */
  async proclaim(data: Data, callOptions?: CallOptions): Promise<void> {
    if (this.#term === undefined) {
      const message = `leadership ${this.path} is not held by this latch`;
      throw new LeaseLostError(message, { reason: "released", op: "proclaim", path: this.path });
    }
    return this.#term.proclaim(data, callOptions);
  }

  /**
   * Gives the current term up, if there is one: its signal aborts, then the next in line leads. If `terms()` is iterated or `run()` runs, this
   * latch contends again, from the end of the line.
   *
   * @throws the server's refusal, such as NoAuthError
   */
  async resign(): Promise<void> {
    await this.#term?.resign();
  }

  async *#terms(signal: AbortSignal, timeoutMs: number | undefined): AsyncGenerator<LatchTerm, void, undefined> {
    if (this.#isContending) {
      throw new InvalidArgumentError(`latch ${this.path} contends already: make another one`, { path: this.path });
    }
    this.#isContending = true;
    try {
      for (;;) yield* this.#oneTerm(await this.#win({ signal, timeoutMs }), signal);
    } catch (error) {
      if (this.#client.state !== "closed" || !(error instanceof ClosedError)) throw error;
    } finally {
      this.#isContending = false;
    }
  }

  async *#oneTerm(term: LatchTerm, signal: AbortSignal): AsyncGenerator<LatchTerm, void, undefined> {
    const resign = (): void => void term.resign().catch(() => {});
    this.#term = term;
    signal.addEventListener("abort", resign, { once: true });
    try {
      yield term;
      await term.ended;
    } finally {
      signal.removeEventListener("abort", resign);
      // A lost term may still have its znode.
      await term[Symbol.asyncDispose]();
    }
  }

  #win(callOptions: CallOptions): Promise<LatchTerm> {
    return withDeadline(
      callOptions,
      { op: "lead", path: this.path },
      async ({ signal }) => new LatchTerm(await win(this.#campaign, signal), this.path),
      (term) => term[Symbol.asyncDispose](),
      cleanupTimeoutMs(this.#client),
    );
  }
}

function refused(path: string, option: string, value: unknown, wanted: string): InvalidArgumentError {
  return new InvalidArgumentError(`${option} ${JSON.stringify(value)} is not ${wanted}`, { op: "latch", path });
}

export interface Campaign {
  readonly client: Client;
  readonly line: WaitQueue;
  readonly id: string;
  /** Undefined for a candidate that stands back for nobody. */
  readonly priority: number | undefined;
  readonly onSuspended: SuspendedPolicy;
}

/** The wait before a candidate lines up again after a refusal, milliseconds. */
const retryDelayMs = 500;

/**
 * Contends until it leads: through lost sessions, deletion of its znode or of the whole directory, and refusals that may pass.
 *
 * @throws the signal's reason; a refusal that will not pass, such as NoAuthError; ClosedError
 */
function win(campaign: Campaign, signal: AbortSignal | undefined): Promise<NodeLease> {
  const { client, line } = campaign;
  return retryAcrossSessions(client, signal, async (session) => {
    try {
      return await contend(campaign, session, signal);
    } catch (error) {
      const isSessionLost = session.signal.aborted || error instanceof SessionExpiredError;
      if (isSessionLost || signal?.aborted === true || isPermanentError(error)) throw error;
      client.logger.warn(`could not contend for leadership ${line.directory}; trying again`, { error });
      await pause(retryDelayMs, signal);
      return undefined;
    }
  });
}

/**
 * The first in line leads. Only this rule keeps two from leading at once, and Curator's participants know no other. So priority is a courtesy: a
 * candidate whose turn it is goes to the end of the line if a waiting one has a higher priority.
 *
 * @returns undefined if it has to line up again: its znode was deleted, or it stood back
 */
async function contend(
  { client, line, id, priority, onSuspended }: Campaign,
  session: Session,
  signal: AbortSignal | undefined,
): Promise<NodeLease | undefined> {
  const mustStandBack = (names: readonly string[]): boolean => isOutranked(priority ?? 0, names, line);
  let standsBack: boolean | undefined;
  const onFirst = (names: readonly string[]): void => {
    standsBack = mustStandBack(names);
  };
  const lease = await acquireLease(session, line, {
    name: candidateName(priority, line),
    data: id,
    subject: `leadership ${line.directory}`,
    resource: { kind: "leadership", path: line.directory },
    onSuspended,
    logger: client.logger,
    isLong: true,
    signal,
    onFirst: priority === undefined ? undefined : onFirst,
  });
  if (lease === undefined || priority === undefined) return lease;
  try {
    // Others may have lined up during the wait.
    standsBack ??= mustStandBack(await retryOnConnectionLoss(() => session.children(line.directory)));
    if (!standsBack) return lease;
  } catch (error) {
    await lease[Symbol.asyncDispose]();
    throw error;
  }
  await lease[Symbol.asyncDispose]();
  return undefined;
}
