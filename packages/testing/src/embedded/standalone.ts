import type { Authority, Claim } from "./authority.ts";
import type { Conditions } from "./faults.ts";
import type { Command } from "./requests/commands.ts";
import { type Outcome, outcomeOf } from "./requests/outcome.ts";
import type { Caller } from "./requests/request-context.ts";
import type { ServerState } from "./server-state.ts";
import type { Session } from "./sessions/session-tracker.ts";
import type { Transaction } from "./tree/znode.ts";

/** The authority of a standalone server, which orders its own writes. */
export class Standalone implements Authority {
  readonly mode = "standalone";
  readonly initialZxid = 0n;
  readonly #state: ServerState;
  readonly #conditions: Conditions;
  /** The last zxid before this turn. Requests that arrive in one turn count as in flight together. */
  #committedZxid: bigint | undefined;

  constructor(state: ServerState, conditions: Conditions) {
    this.#state = state;
    this.#conditions = conditions;
  }

  get isServing(): boolean {
    return this.#state.fatalError === undefined;
  }

  openSession(timeoutMs: number, opened: (session: Session) => void): void {
    opened(this.#state.openSession(timeoutMs, this.#conditions.isReadOnly));
  }

  resumeSession({ sessionId, password, timeoutMs }: Claim, resumed: (session: Session | undefined) => void): void {
    const session = this.#state.sessions.all.get(sessionId);
    if (session === undefined || !session.password.equals(password)) return resumed(undefined);
    session.timeoutMs = timeoutMs;
    this.touch(session);
    resumed(session);
  }

  closeSession(session: Session, closed: () => void): void {
    this.#state.closeSession(session);
    closed();
  }

  touch(session: Session): void {
    this.#state.sessions.touch(session);
  }

  serves(): boolean {
    return true;
  }

  change(command: Command, caller: Caller, request: unknown, changed: (outcome: Outcome) => void): void {
    const state = this.#state;
    if (this.#committedZxid === undefined) {
      this.#committedZxid = state.lastZxid;
      void Promise.resolve().then(() => (this.#committedZxid = undefined));
    }
    const run = (transaction: Transaction): unknown => command.run(state, caller, request, transaction);
    changed(outcomeOf(() => state.write(run, this.#committedZxid)));
  }

  sync(done: () => void): void {
    done();
  }
}
