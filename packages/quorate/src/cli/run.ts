import type { Interrupt } from "./interrupt.ts";
import type { Output } from "./output.ts";

/** The options of every command. */
export interface CommonOptions {
  readonly json?: true;
  readonly quiet?: true;
}

/** The context of one command invocation. */
export interface Run {
  readonly out: Output;
  /**
   * Aborts on Ctrl-C and similar signals. The command must then release its resources; the exit status is set for it.
   */
  readonly signal: AbortSignal;
  readonly interrupt: Interrupt;
}
