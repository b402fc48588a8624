import { AsyncLocalStorage } from "node:async_hooks";
import type { Client } from "@quorate/core";
import type { Work } from "./progress.ts";

/** The part of a `Run` that is needed to connect. */
export interface ConnectContext {
  readonly out: { isAttended: boolean; progress<T>(what: string, work: Work<T>): Promise<T>; warn(text: string): void };
  readonly signal: AbortSignal;
}

/** The state shared by the commands that run inside `quorate shell`. */
export interface EnclosingShell {
  /** Returns the shell's client, or a new one if the session was lost. */
  readonly connected: (by: ConnectContext) => Promise<Client>;
  /** The connection options on the shell's command line. */
  readonly connectionWords?: readonly string[];
  /** The exit status for the last signal that a command received. The command itself may still succeed. */
  signalStatus?: number;
}

/** Has no store outside `quorate shell`. */
export const enclosingShell: AsyncLocalStorage<EnclosingShell> = new AsyncLocalStorage();
