import { AsyncLocalStorage } from "node:async_hooks";
import type { Client } from "@quorate/core";
import type { Work } from "./progress.ts";

/** The parts of a `Run` that connecting needs. */
export interface Connecting {
  readonly out: { progress<T>(what: string, work: Work<T>): Promise<T> };
  readonly signal: AbortSignal;
}

/** The state that the commands called in `quorate shell` share. */
export interface EnclosingShell {
  /** The client of the shell. It is a new one after a lost session. */
  readonly connected: (by: Connecting) => Promise<Client>;
}

/** Empty on the command line. */
export const enclosingShell: AsyncLocalStorage<EnclosingShell> = new AsyncLocalStorage();
