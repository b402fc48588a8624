import { checkOptions, defineOptions, type OptionNames, realTimers } from "@quorate/core/internal";
import { QuorateError } from "@quorate/protocol";
import { describeLeaks, type Leaks } from "../leaks.ts";

/** Reports the sessions, watches and ephemeral znodes that are on the server now. */
export type LeakSource = () => Leaks | Promise<Leaks>;

export interface LeakCheckOptions {
  /** How long to wait for leftovers that are about to go, milliseconds. Default 1000. */
  readonly graceMs?: number;
}

const checkNames: OptionNames<LeakCheckOptions> = defineOptions({ graceMs: true });

const pollMs = 10;

/** Remembers the sessions, watches and ephemeral znodes of one moment, and later reports those that have come and stayed since. */
export class LeakCheck {
  readonly #source: LeakSource;
  readonly #before: Leaks;

  private constructor(source: LeakSource, before: Leaks) {
    this.#source = source;
    this.#before = before;
  }

  static async start(source: LeakSource): Promise<LeakCheck> {
    return new LeakCheck(source, await source());
  }

  /** @throws LeakError when anything is left that was not there at the start */
  async verify(options: LeakCheckOptions = {}): Promise<void> {
    checkOptions(options, checkNames, { op: "verify" });
    const { graceMs = 1000 } = options;
    for (let leftMs = graceMs; ; leftMs -= pollMs) {
      const leaks = since(this.#before, await this.#source());
      if (leaks.sessions.length + leaks.watches.length + leaks.ephemerals.length === 0) return;
      if (leftMs <= 0) throw new LeakError(leaks);
      await new Promise<void>((resolve) => {
        // A test that has left its timers faked must not stop its check.
        realTimers.setTimeout(resolve, pollMs);
      });
    }
  }
}

function since(before: Leaks, now: Leaks): Leaks {
  const isNew = (known: Leaks["watches"]) => (entry: Leaks["watches"][number]) =>
    !known.some(({ path, sessionId }) => path === entry.path && sessionId === entry.sessionId);
  return {
    sessions: now.sessions.filter((id) => !before.sessions.includes(id)),
    watches: now.watches.filter(isNew(before.watches)),
    ephemerals: now.ephemerals.filter(isNew(before.ephemerals)),
  };
}

/** A test has left sessions, watches or ephemeral znodes behind. */
export class LeakError extends QuorateError {
  static override readonly name: string = "LeakError";
  readonly code = "LEAK";
  readonly leaks: Leaks;

  constructor(leaks: Leaks) {
    super(`left behind on the server:\n${describeLeaks(leaks)}`);
    this.leaks = leaks;
  }
}
