import { hostname } from "node:os";
import { type Client, ClosedError, InvalidArgumentError } from "@quorate/core";
import {
  checkClient,
  checkOptions,
  defineOptions,
  describeValue,
  type OptionNames,
  pause,
  requireCapability,
  signalOptionNames,
  validatePath,
} from "@quorate/core/internal";
import { type CallOptions, isPermanentError } from "@quorate/core/recipe";
import type { Fire } from "./fire.ts";
import type { Rules, Terms } from "./next-step.ts";
import { Participant, retryDelayMs } from "./participant.ts";
import { type FireRecord, readSchedule, ScheduleInvalidError } from "./state.ts";
import { checkedTimetable, nextFires, type Timetable } from "./timetable.ts";

export interface ScheduleOptions extends Timetable, Partial<Rules> {
  /** The name of this process in the history. Default `<host name>:<process id>`. */
  readonly id?: string | undefined;
  /** How many fires the history keeps, 1 to 1000. Each takes some 200 bytes of a znode that is written twice for each fire. Default 50. */
  readonly historyLimit?: number | undefined;
}

const scheduleOptions: OptionNames<ScheduleOptions> = defineOptions({
  cron: true,
  timeZone: true,
  every: true,
  catchUp: true,
  onOverlap: true,
  onInterrupted: true,
  id: true,
  historyLimit: true,
});

/**
 * A job that runs at its times once across all processes. They take turns: the first in line waits for the next fire, claims it by writing it
 * into the schedule's state, runs it, records its end and goes to the end of the line.
 *
 * `<path>/state` holds the timetable and the last fires; `<path>/_c_<uuid>-turn-<sequence>`, ephemeral, are the processes.
 */
export class Schedule {
  readonly path: string;
  readonly id: string;
  readonly #client: Client;
  readonly #terms: Terms;

  /** @throws InvalidArgumentError on a bad path or option */
  constructor(client: Client, path: string, options: ScheduleOptions) {
    const context = { op: "new Schedule", path };
    validatePath(path, "schedule");
    checkOptions(options, scheduleOptions, context);
    const { id = `${hostname()}:${process.pid}`, historyLimit = 50 } = options;
    if (typeof id !== "string" || id.length > maxIdLength) {
      throw new InvalidArgumentError(
        `id ${describeValue(id)} is not a string of at most ${maxIdLength} characters`,
        context,
      );
    }
    if (!Number.isInteger(historyLimit) || historyLimit < 1 || historyLimit > 1000) {
      throw new InvalidArgumentError(
        `historyLimit ${describeValue(historyLimit)} is no whole number from 1 to 1000`,
        context,
      );
    }
    this.path = path;
    this.id = id;
    this.#client = client;
    this.#terms = { timetable: checkedTimetable(options, context), historyLimit, ...checkedRules(options, context) };
    checkClient(client, context);
  }

  /** The next fires by this timetable, from now on by the local clock. */
  next(count = 1): Date[] {
    return nextFires(this.#terms.timetable, count);
  }

  /**
   * Takes part: runs `body` for each fire that falls to this process, one after the other. Goes on over connection loss and lost sessions. An
   * error of the body is logged and recorded as `failed`, and the next fire comes as ever.
   *
   * Resolves after `signal` has aborted. It takes no more fires then, but waits for a running body and records its end. If the body throws then,
   * the fire counts as interrupted, and another process runs it again with `onInterrupted: "rerun"`. `fire.signal` only tells the body that this
   * process may have lost its hold.
   *
   * @throws UnsupportedError without transactions, as with the native driver; a refusal that will not pass, such as
   *   NoAuthError; ClosedError if the client is closed
   */
  async run(body: (fire: Fire) => unknown, options: { readonly signal?: AbortSignal | undefined } = {}): Promise<void> {
    const context = { op: "run", path: this.path };
    checkOptions(options, signalOptionNames, context);
    if (typeof body !== "function") throw new InvalidArgumentError("run needs a function to run", context);
    requireCapability(this.#client, "transactions", context);
    const { signal } = options;
    const { path, id } = this;
    const participant = new Participant({ client: this.#client, path, id, terms: this.#terms, callback: body, signal });
    const isOver = (): boolean => signal?.aborted === true;
    while (!isOver()) {
      try {
        await participant.takeTurn();
      } catch (error) {
        if (isOver()) return;
        if (this.#client.state === "closed") {
          throw new ClosedError(`run ${this.path}: the client was closed`, { ...context, cause: error });
        }
        if (error instanceof ScheduleInvalidError || isPermanentError(error)) throw error;
        this.#client.logger.warn(`schedule ${this.path}: taking another turn after a failure`, { error });
        await pause(retryDelayMs, signal);
      }
    }
  }

  /** The last fires, newest first: those that run, have run or were left out. */
  async history(callOptions: CallOptions = {}): Promise<FireRecord[]> {
    return (await readSchedule(this.#client, this.path, callOptions))?.history ?? [];
  }
}

const maxIdLength = 100;

/** @throws InvalidArgumentError */
function checkedRules(
  { catchUp = "latest", onOverlap = "wait", onInterrupted = "skip" }: Partial<Rules>,
  context: { readonly op: string; readonly path: string },
): Rules {
  const check = (name: string, value: string, values: readonly string[]): void => {
    if (values.includes(value)) return;
    throw new InvalidArgumentError(`${name} ${describeValue(value)} is none of ${values.join(", ")}`, context);
  };
  check("catchUp", catchUp, ["none", "latest", "all"]);
  check("onOverlap", onOverlap, ["wait", "skip"]);
  check("onInterrupted", onInterrupted, ["skip", "rerun"]);
  return { catchUp, onOverlap, onInterrupted };
}
