import type { RecipeName } from "../history/records.ts";

/** A contender's settings, passed as JSON in its first argument. */
export interface Settings {
  readonly name: string;
  readonly seed: number;
  /** The addresses of its own proxies, where contender faults are injected. */
  readonly connectString: string;
  /** The addresses for its witness, which only member faults affect. */
  readonly witnessConnectString: string;
  readonly sessionTimeoutMs: number;
  readonly logFile: string;
  /** The root znode of the round. */
  readonly root: string;
  readonly limit: number;
  /** The recipes to use, with the implementation of each. */
  readonly recipes: Readonly<Partial<Record<RecipeName, Implementation>>>;
  /** The fraction of its holds that are long. */
  readonly longHolds: number;
}

/** `quorate` is the real implementation. The others have planted bugs: see `broken/`. */
export type Implementation = "quorate" | "no-ownership-check" | "no-notification" | "no-fence" | "no-waiting";
